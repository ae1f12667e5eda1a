"""The plan for the day of a class."""

from itertools import pairwise

from pghalab.presenter.timetable import BREAK_MINUTES, LUNCH_MINUTES, TimetableEntry, build_timetable, format_time


def plan(start, *minutes):
    lessons = [TimetableEntry(each, "lesson", "1") for each in minutes]
    return [(format_time(each.begin), each.title) for each in build_timetable(lessons, start) if not each.number]


def test_break_is_between_the_lessons_nearest_to_its_time():
    assert plan(9 * 60, 60, 40, 20) == [("10:40", "Break")]
    assert plan(9 * 60, 60, 70, 20) == [("10:00", "Break")]
    assert plan(9 * 60, 200, 10) == [("12:20", "Lunch")]


def test_lunch_replaces_a_break_shortly_before_it():
    assert plan(9 * 60, 90, 80, 60, 60) == [("10:30", "Break"), ("12:05", "Lunch")]


def test_afternoon_has_no_lunch_and_a_day_does_not_begin_with_one():
    assert plan(13 * 60, 30, 30) == []
    assert plan(12 * 60 + 20, 90, 30) == [("13:50", "Lunch")]


def test_times_follow_each_other():
    entries = list(build_timetable([TimetableEntry(25, "lesson", "1")] * 12, 9 * 60))
    assert all(one.end == following.begin for one, following in pairwise(entries))
    breaks = {each.minutes for each in entries if not each.number}
    assert breaks == {BREAK_MINUTES, LUNCH_MINUTES}
