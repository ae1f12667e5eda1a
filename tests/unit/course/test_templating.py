import pytest

from pghalab.course.templating import LabNames

OTHER = LabNames("cr", "10.9.8", "md5")


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("ssh pgha2 ls", "ssh cr2 ls"),
        ("pgha1:2379,pgha5:2379", "cr1:2379,cr5:2379"),
        ("pgha1=http://192.168.50.10:2380", "cr1=http://10.9.8.10:2380"),
        ("host all postgres 192.168.50.0/24", "host all postgres 10.9.8.0/24"),
        ("/pgha/config and pgha_patroni_cluster and pgha-token and pghanet", None),
        ("mypgha1 pgha1x pgha0 pgha", None),
        ("192.168.5.10 1192.168.50.10 192.168.50.1000", None),
    ],
)
def test_names_in_text_are_localised(text, expected):
    assert OTHER.adapt_text(text) == (text if expected is None else expected)
    assert LabNames().adapt_text(text) == text


def test_network_name_is_localised():
    names = LabNames(network="demonet")
    assert names.adapt_text("one network, pghanet.") == "one network, demonet."
    told = "`genDeploy -w pghanet`, pghanet1, mypghanet"
    assert names.adapt_text(told) == told


def test_nested_values_are_localised():
    value = {"pgha1": ["host all all 192.168.50.0/24 scram-sha-256", 3, None], "x": True}
    assert OTHER.adapt_value(value) == {"cr1": ["host all all 10.9.8.0/24 md5", 3, None], "x": True}


def test_only_commands_use_the_authentication_method():
    assert OTHER.adapt_text("scram-sha-256") == "scram-sha-256"
    assert OTHER.adapt_command("scram-sha-256") == "md5"
