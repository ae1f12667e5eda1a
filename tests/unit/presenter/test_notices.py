"""Messages for the presenter, and when they end."""

from pghalab.presenter.notices import MAX_NOTICES, NOTICE_SECONDS, Notices


def test_notice_ends_when_it_no_longer_applies():
    now = [0.0]
    small = [True]
    changes = []
    notices = Notices(lambda: now[0], lambda: changes.append(1))
    notices.add("The terminal is too small.", lambda: small[0])
    notices.add("The disk is full.")
    assert notices.current == ["The terminal is too small.", "The disk is full."] and len(changes) == 2
    now[0] += NOTICE_SECONDS / 2
    notices.add("The disk is full.")
    now[0] += NOTICE_SECONDS / 2
    assert notices.current == ["The terminal is too small.", "The disk is full."], "it was reported again"
    small[0] = False
    assert notices.current == ["The disk is full."]
    now[0] += NOTICE_SECONDS / 2
    assert notices.current == []


def test_last_notices_are_shown():
    notices = Notices(lambda: 0.0, lambda: None)
    for number in range(9):
        notices.add(str(number))
    assert notices.current == ["6", "7", "8"] and MAX_NOTICES == 3
