"""`pghalab export --real` writes working configuration files, and refuses wrong hosts."""

import re
import shutil
import subprocess
from configparser import ConfigParser
from string import Template

import pytest
import yaml

from pghalab import cli
from pghalab.config_export.folder import write_folder
from pghalab.config_export.machines import parse_machines, parse_networks, warn_about_even_members
from pghalab.config_export.passwords import read_passwords as stored_passwords
from pghalab.lab.host.paths import lab_folder
from pghalab.lab.image.sources import IMAGE_FOLDER
from pghalab.lab.types import LabError
from tests.support.cluster.config_export import HOSTS, export, read_all, render_export
from tests.support.course import inherited_files
from tests.support.course.timeouts import HARMLESS, LIMIT, PRICES

ETCD_HOSTS = "e4=10.0.0.14,e5=10.0.0.15"
# What the exported cluster does otherwise than the lab, and why.
OWN_SETTINGS = {
    "archive_command": "it has backups",
    "log_directory": "on the disk with the data, logs can stop PostgreSQL",
    "log_rotation_size": "the files of the last week are enough",
    "log_truncate_on_rotation": "the files of the last week are enough",
    "max_slot_wal_keep_size": "a missing replica must not fill the disk",
    "ssl": "it has TLS",
    "ssl_ca_file": "it checks the certificates of the machines",
    "ssl_cert_file": "it has TLS",
    "ssl_key_file": "it has TLS",
    "tcp_keepalives_count": "a client can lose power",
    "tcp_keepalives_idle": "a client can lose power",
    "tcp_keepalives_interval": "a client can lose power",
}


def read_passwords(text):
    config = yaml.safe_load(text)
    roles = config["postgresql"]["authentication"]
    places = (roles["superuser"], roles["replication"], config["restapi"]["authentication"])
    return [place["password"] for place in places]


def read_course_file(script):
    """The configuration that a script of the lab writes."""
    text = (IMAGE_FOLDER / "rootfs" / script).read_text(encoding="utf-8")
    return yaml.safe_load(
        Template(text.partition(" <<END\n")[2].partition("\nEND\n")[0]).safe_substitute(
            hosts=" []", password_encryption=""
        )
    )


@pytest.fixture(scope="module")
def files():
    return render_export(HOSTS, ETCD_HOSTS)


def test_each_machine_has_the_files_of_its_programs(files):
    def names(machine):
        return {path.partition("/")[2] for path in files if path.startswith(f"{machine}/")}

    assert {"etcd.yaml", "patroni.yaml", "haproxy.cfg", "pgbouncer.ini", "pgbackrest.conf", "alerts"} < names("db2")
    assert names("e4") == {"pgha.sh", "pgha.nft", "etcd.yaml", "etcd.service"}
    assert names("e5") - names("e4") == {"pgbackrest.conf", "pgbackrest-backup.service", "pgbackrest-backup.timer"}
    assert not [path for path, text in files.items() if re.search(r"{{\w+}}", text)]


def test_each_file_says_what_it_is_for(files):
    for path, text in files.items():
        if not path.endswith(("userlist.txt", ".json")):
            assert re.match(r"(#!.*\n)?(#|;|--) ", text), path


def test_firewall_is_added_once_to_the_machines_own(files, tmp_path):
    own = "flush ruleset\ntable inet filter {\n}"
    (tmp_path / "etc").write_text(own)
    (command,) = [line.strip() for line in files["README.md"].splitlines() if "printf" in line]
    for _ in range(2):
        subprocess.run(["sh", "-ec", command.replace("/etc/nftables.conf", "etc")], cwd=tmp_path, check=True)
    assert (tmp_path / "etc").read_text() == f'{own}\ninclude "/etc/nftables.d/pgha.nft"\n'


def test_no_program_finds_a_machine_by_name(files):
    """cloud-init writes /etc/hosts again at each boot."""
    for path, text in files.items():
        assert not re.search(r"(host=|server-ping .*|//)(db|e)\d\b", text), path


def test_lost_machine_releases_its_locks(files):
    """Without probes, the connection of a machine without power lasts, and the new leader cannot archive."""
    options = {"tcp-keep-alive-idle": "10", "tcp-keep-alive-interval": "5", "tcp-keep-alive-count": "3"}
    for path, text in files.items():
        if path.endswith("pgbackrest.conf"):
            config = ConfigParser(strict=False)
            config.read_string(text)
            assert options.items() <= dict(config["global"]).items()


def test_proxy_ends_only_writes_to_a_late_server(files):
    writes, reads = files["db1/haproxy.cfg"].partition("listen writes")[2].split("listen reads")
    assert "on-marked-down shutdown-sessions" in writes
    assert "on-marked-down" not in reads + files["db1/haproxy.cfg"].partition("listen writes")[0]


def test_each_limit_has_its_price_in_the_same_file(files):
    limits = {(path, limit) for path, text in files.items() for limit in LIMIT.findall(text)}
    # The limits in patroni.yaml are not those of a client.
    limits = {(path, limit) for path, limit in limits if limit not in HARMLESS and not path.endswith("patroni.yaml")}
    assert ("application/pg_service.conf", "tcp_user_timeout") in limits
    assert {(path, limit) for path, limit in limits if PRICES[limit] not in files[path]} == set()


def test_alerts_are_those_of_the_lab_and_three_more(files):
    def read_limits(script):
        return dict(re.findall(r"""(?m)^check '(.+?)' ['"](.+?)['"]""", script))

    lab = read_limits((IMAGE_FOLDER / "rootfs/usr/local/bin/alerts").read_text().replace("< $members", "< 5"))
    exported = read_limits(files["db1/alerts"])
    assert f"prints {len(exported)} values" in files["README.md"] and f"{len(exported)} `ok`" in files["README.md"]
    for name in ("paused by patronictl", "hours since the last backup", "days of the certificate"):
        del exported[name]
    assert exported == lab


def test_restored_copy_leaves_archive_and_subscriptions_alone(files):
    (start,) = re.findall(r"pg_ctl (?:.*\\\n)*.* start\"", files["README.md"])
    assert "-c archive_mode=off -c max_logical_replication_workers=0" in start


def test_patroni_is_the_version_of_the_lab(files):
    pins = re.findall(r"(?m)^(patroni|docker-systemctl-replacement)==(\S+)", files["db1/requirements.txt"])
    image = (IMAGE_FOLDER / "requirements.txt").read_text()
    assert pins == re.findall(r"(?m)^(patroni)==(\S+)", image)
    # Each package has its hashes.
    assert re.fullmatch(r"(# .*\n)(\S+==.*\\\n(    --hash=\S+( \\)?\n)+)+", files["db1/requirements.txt"])


def test_etcd_members_know_each_other(files):
    config = yaml.safe_load(files["e4/etcd.yaml"])
    members = dict(member.split("=") for member in config["initial-cluster"].split(","))
    assert members == {name: f"https://10.0.0.1{name[-1]}:2380" for name in ("db1", "db2", "db3", "e4", "e5")}
    assert config["name"] == "e4"
    assert config["advertise-client-urls"] == "https://10.0.0.14:2379"
    assert (config["auto-compaction-mode"], config["auto-compaction-retention"]) == ("periodic", "1")
    assert config["client-transport-security"]["client-cert-auth"] is True
    assert read_course_file("etcdSetup.sh").keys() <= config.keys()


def test_patroni_uses_the_settings_of_the_course(files):
    config = yaml.safe_load(files["db2/patroni.yaml"])
    assert (config["name"], config["scope"]) == ("db2", "pgha_patroni_cluster")
    assert config["restapi"]["connect_address"] == "10.0.0.12:8008"
    assert config["etcd3"]["hosts"] == [f"10.0.0.1{number}:2379" for number in range(1, 6)]
    course = read_course_file("patroniSetup.sh")["bootstrap"]["dcs"]
    dynamic = config["bootstrap"]["dcs"]
    assert {key: dynamic[key] for key in course if key != "postgresql"} == {
        key: value for key, value in course.items() if key != "postgresql"
    }
    here = dynamic["postgresql"]["parameters"]
    there = course["postgresql"]["parameters"]
    assert {name for name in here | there if here.get(name) != there.get(name)} == set(OWN_SETTINGS)


def test_new_cluster_is_synchronous_but_not_strict(files):
    dynamic = yaml.safe_load(files["db2/patroni.yaml"])["bootstrap"]["dcs"]
    assert dynamic["synchronous_mode"] is True
    assert dynamic["check_timeline"] is True
    assert "synchronous_mode_strict" not in dynamic


def test_file_imposes_no_setting_on_a_running_cluster(files):
    """Outside `bootstrap`, a rule or a parameter would apply as soon as one server reads its new file."""
    local = yaml.safe_load(files["db2/patroni.yaml"])["postgresql"]
    assert local.keys().isdisjoint({"pg_hba", "parameters"})


def test_cluster_of_lesson_30_has_the_exported_files():
    for path, text in inherited_files.render().items():
        found = (inherited_files.FOLDER / path).read_text(encoding="utf-8")
        assert found == text, f"{path} is outdated; run: python -m tests.support.course.inherited_files"


def test_patroni_admits_itself_and_replicas(files):
    rules = yaml.safe_load(files["db2/patroni.yaml"])["bootstrap"]["dcs"]["postgresql"]["pg_hba"]
    # Without one of these, replication or Patroni itself stops at the next login.
    assert rules[:3] == [
        "local all all peer",
        "host all all 127.0.0.1/32 scram-sha-256",
        "host replication replicator 127.0.0.1/32 scram-sha-256",
    ]
    for number in (1, 2, 3):
        privileged = f"all,replication postgres,replicator 10.0.0.1{number}/32"
        assert f"hostssl {privileged} scram-sha-256 clientcert=verify-ca" in rules
        assert f"hostnossl {privileged} reject" in rules
        # HAProxy connects from its server.
        assert f"hostssl shop shop 10.0.0.1{number}/32 scram-sha-256" in rules
    assert rules[-1] == "hostssl shop shop 10.0.0.0/24 scram-sha-256"


def test_named_networks_replace_those_of_the_servers():
    files = render_export(applications="172.20.1.7/16,172.20.3.0/24")
    assert "elements = { 172.20.0.0/16 }" in files["db1/pgha.nft"]
    rules = yaml.safe_load(files["db2/patroni.yaml"])["bootstrap"]["dcs"]["postgresql"]["pg_hba"]
    assert "hostssl shop shop 172.20.0.0/16 scram-sha-256" in rules and "10.0.0.0/24" not in str(rules)
    assert "--applications 172.20.0.0/16\n" in files["README.md"]


@pytest.mark.parametrize("address", ["203.0.113.5", "8.8.8.8", "100.64.0.9"])
def test_public_addresses_need_the_networks_of_the_applications(address):
    machines = parse_machines(f"db1={address},db2=10.0.0.12,db3=10.0.0.13")
    with pytest.raises(LabError, match="strangers") as caught:
        parse_networks("", machines)
    assert "--applications" in caught.value.fix
    assert parse_networks("10.1.0.0/16", machines)


@pytest.mark.parametrize("networks", ["10.1.0.0/33", "office", "10.1.0.0/16,"])
def test_wrong_networks_are_refused(networks):
    with pytest.raises(LabError, match="is not an IPv4 network"):
        parse_networks(networks, parse_machines(HOSTS))


def test_passwords_are_random_and_the_same_on_all_machines(files):
    passwords = read_passwords(files["db1/patroni.yaml"])
    assert passwords == read_passwords(files["db2/patroni.yaml"])
    shop = re.search(r'"shop" "(\w{48})"', files["db1/userlist.txt"])[1]
    assert len({*passwords, shop}) == 4
    assert f"'{shop}'" in files["db1/shop.sql"] and f"password={shop}\n" in files["application/pg_service.conf"]
    assert passwords != read_passwords(render_export()["db1/patroni.yaml"])


@pytest.mark.parametrize(
    ("backups", "store", "servers"),
    [
        ("", "db3", {"db1", "db2"}),
        ("db1=10.0.0.11", "db1", {"db2", "db3"}),
        ("safe=10.0.0.20", "safe", {"db1", "db2", "db3"}),
    ],
)
def test_backups_are_on_one_machine_that_knows_all_servers(backups, store, servers):
    machines = parse_machines(HOSTS, backups=backups)
    files = render_export(backups=backups)
    configs = {}
    addresses = {machine.name: machine.address for machine in machines}
    for path, text in files.items():
        if path.endswith("pgbackrest.conf"):
            configs[path.partition("/")[0]] = ConfigParser(strict=False)
            configs[path.partition("/")[0]].read_string(text)
    assert {value for key, value in configs[store]["pgha"].items() if re.fullmatch(r"pg\d-host", key)} == {
        addresses[name] for name in servers
    }
    assert set(re.findall(r"tls-server-auth=(\w+)=pgha", files[f"{store}/pgbackrest.conf"])) == servers
    assert {configs[name]["global"]["repo1-host"] for name in servers} == {addresses[store]}
    assert f"{store}/pgbackrest-backup.timer" in files
    assert ("A machine of their own is safer" in files["README.md"]) == (store != "safe")


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="systemd is not installed")
def test_systemd_accepts_the_units(files, tmp_path):
    units = {path.partition("/")[2]: text for path, text in files.items() if path.endswith((".service", ".timer"))}
    assert len(units) == 4
    for name, text in units.items():
        # systemd-analyze requires the program.
        (tmp_path / name).write_text(re.sub(r"(?m)^ExecStart=\S+", f"ExecStart={shutil.which('true')}", text))
    command = ["systemd-analyze", "verify", *(str(tmp_path / name) for name in units)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60)
    # It also reports the units of this machine.
    assert not [line for line in done.stderr.splitlines() if any(name in line for name in units)]


@pytest.mark.parametrize(
    ("hosts", "message"),
    [
        ("db1,db2=10.0.0.12,db3=10.0.0.13", "“db1” is not a name and an address"),
        (f"{HOSTS},", "“” is not a name and an address"),
        ("db1=10.0.0.256,db2=10.0.0.12,db3=10.0.0.13", "“10.0.0.256” is not an IPv4 address"),
        ("db1=127.0.0.1,db2=10.0.0.12,db3=10.0.0.13", "Other machines cannot reach db1"),
        ("../db1=10.0.0.11,db2=10.0.0.12,db3=10.0.0.13", "not a short host name"),
        ("db1=10.0.0.11,DB1=10.0.0.12,db3=10.0.0.13", "db1 is used twice"),
        ("db1=10.0.0.11,db2=10.0.0.11,db3=10.0.0.13", "10.0.0.11 is used twice"),
        ("db1=10.0.0.11,db2=10.0.0.12", "Two etcd members do not survive"),
        ("db1=10.0.0.11", "One database server cannot fail over"),
        ("CA=10.0.0.11,db2=10.0.0.12,db3=10.0.0.13", "A machine cannot have the name CA"),
    ],
)
def test_wrong_hosts_are_refused(hosts, message):
    with pytest.raises(LabError, match=message.replace(".", r"\.")) as caught:
        parse_machines(hosts)
    assert caught.value.fix


def test_two_database_servers_and_one_for_etcd_are_enough():
    machines = parse_machines("db1=10.0.0.11,db2=10.0.0.12", "e3=10.0.0.13")
    assert [machine.database for machine in machines] == [True, True, False]


def test_even_number_of_members_gets_a_remark():
    assert warn_about_even_members(parse_machines(HOSTS)) == ""
    assert "4 etcd members" in warn_about_even_members(parse_machines(HOSTS, "e4=10.0.0.14"))


def test_command_needs_no_lab_and_refuses_existing_files(tmp_path, capsys, monkeypatch):
    monkeypatch.setattr("pghalab.lab.docker.client.Engine.connect", lambda: pytest.fail("an engine was used"))
    monkeypatch.setenv("PGHALAB_STATE_DIR", str(tmp_path / "state"))
    folder = tmp_path / "a/cluster"
    command = ["export", "--real", str(folder), "--hosts", HOSTS]
    assert cli.main(command) == 0
    assert "README.md" in capsys.readouterr().out
    assert not lab_folder("pgha").exists()
    changed = folder / "db3/patroni.yaml"
    changed.write_text("mine")
    (folder / "README.md").unlink()
    assert cli.main(command) != 0
    assert "already exists" in capsys.readouterr().err
    assert changed.read_text() == "mine" and not (folder / "README.md").exists()


def test_second_export_keeps_passwords_and_changes(tmp_path, capsys):
    command = ["export", "--real", str(tmp_path), "--force", "--hosts"]
    assert cli.main([*command, HOSTS]) == 0
    first = {path: path.read_text() for path in tmp_path.rglob("*.*")}
    changed = tmp_path / "db1/haproxy.cfg"
    changed.write_text(first[changed].replace("client 1h", "client 2h"))
    (tmp_path / "db1/node.key").write_text("key")
    capsys.readouterr()
    # Nothing is new, so the user has nothing to merge.
    assert cli.main([*command, HOSTS]) == 0
    assert capsys.readouterr().err == ""
    assert {path for path in first if path.read_text() != first[path]} == {changed}

    assert cli.main([*command, HOSTS.replace("0.13", "0.23")]) == 0
    assert f"{changed} has your changes" in capsys.readouterr().err
    assert "client 2h" in changed.read_text() and "0.13:5432" in changed.read_text()
    assert "0.23:5432" in changed.with_name("haproxy.cfg.new").read_text()
    patroni = (tmp_path / "db2/patroni.yaml").read_text()
    assert "0.23:2379" in patroni and read_passwords(patroni) == read_passwords(first[tmp_path / "db2/patroni.yaml"])
    assert (tmp_path / "application/pg_service.conf").read_text().count(find_shop_password(first)) == 2
    assert (tmp_path / "db1/node.key").read_text() == "key"


@pytest.mark.parametrize(
    ("options", "store"), [([], "10.0.0.13"), (["--backup-host", "vault=10.0.0.20"], "10.0.0.20")], ids=["db3", "vault"]
)
def test_more_servers_leave_backups_and_networks(options, store, tmp_path, capsys):
    assert export(tmp_path, "--hosts", HOSTS, "--applications", "10.7.0.0/16", *options) == 0
    assert capsys.readouterr().err == ""
    assert export(tmp_path, "--hosts", f"{HOSTS},db4=10.0.0.14,db5=10.0.0.15") == 0
    assert f"repo1-host={store}\n" in (tmp_path / "db5/pgbackrest.conf").read_text()
    assert "10.7.0.0/16" in (tmp_path / "db5/pgha.nft").read_text()
    said = [line.partition(",")[0].partition(". ")[0] for line in capsys.readouterr().err.splitlines()]
    assert said == [f"{name} is a new {what}" for name in ("db4", "db5") for what in ("etcd member", "database server")]


@pytest.mark.parametrize(
    ("options", "changes"),
    [
        ([HOSTS, "--backup-host", "vault=10.0.0.20"], ["The backups move from db3 to vault"]),
        ([HOSTS.replace("0.13", "0.23")], ["db3 moves from 10.0.0.13 to 10.0.0.23"]),
        ([HOSTS.replace("db3", "db4")], ["db3 is no longer an etcd member", "The backups move from db3 to db4"]),
    ],
)
def test_second_export_names_changed_machines(options, changes, tmp_path, capsys):
    assert export(tmp_path, "--hosts", HOSTS) == 0
    assert export(tmp_path, "--hosts", *options) == 0
    said = capsys.readouterr().err
    assert [change for change in changes if change not in said] == []


def test_command_in_the_readme_writes_the_same_files(tmp_path, monkeypatch):
    assert export(tmp_path, "--hosts", HOSTS, "--backup-host", "vault=10.0.0.20", "--applications", "10.7.0.0/16") == 0
    before = read_all(tmp_path)
    (arguments,) = re.findall(r"(?m)^    pghalab (.*)", (tmp_path / "README.md").read_text())
    (tmp_path / "db1/haproxy.cfg").unlink()
    monkeypatch.chdir(tmp_path)
    assert cli.main(arguments.split()) == 0
    assert read_all(tmp_path) == before


def test_edited_new_file_is_never_overwritten(tmp_path, capsys):
    moved = HOSTS.replace("0.13", "0.23")
    assert export(tmp_path, "--hosts", HOSTS) == 0
    (tmp_path / "db2/haproxy.cfg").write_text("mine")
    assert export(tmp_path, "--hosts", moved) == 0
    (tmp_path / "db2/haproxy.cfg.new").write_text("half merged")
    before = read_all(tmp_path)
    assert export(tmp_path, "--hosts", moved) == 0
    assert export(tmp_path, "--hosts", HOSTS) != 0
    assert "haproxy.cfg.new has your changes" in capsys.readouterr().err
    assert read_all(tmp_path) == before


def test_outdated_new_file_is_removed(tmp_path):
    assert export(tmp_path, "--hosts", HOSTS) == 0
    (tmp_path / "README.md").write_text("mine")
    assert export(tmp_path, "--hosts", HOSTS, "--backup-host", "old=10.0.0.20") == 0
    (tmp_path / "README.md").unlink()
    assert export(tmp_path, "--hosts", HOSTS, "--backup-host", "vault=10.0.0.21") == 0
    assert not (tmp_path / "README.md.new").exists()
    assert export(tmp_path, "--hosts", HOSTS) == 0
    assert "repo1-host=10.0.0.21\n" in (tmp_path / "db1/pgbackrest.conf").read_text()


@pytest.mark.parametrize("force", [[], ["--force"]])
def test_own_list_of_digests_is_never_overwritten(force, tmp_path, capsys):
    (tmp_path / "SHA256SUMS").write_text(f"{'0' * 64}  README.md\n")
    before = read_all(tmp_path)
    assert cli.main(["export", "--real", str(tmp_path), "--hosts", HOSTS, *force]) != 0
    assert "not the list that pghalab writes" in capsys.readouterr().err
    assert read_all(tmp_path) == before


def find_shop_password(texts):
    return next(re.search(r'"shop" "(\w+)"', text)[1] for path, text in texts.items() if path.name == "userlist.txt")


def test_export_of_an_earlier_release_is_kept(tmp_path, capsys):
    """It has no digests, so each file can have the user's changes."""
    command = ["export", "--real", str(tmp_path), "--force", "--hosts", HOSTS]
    assert cli.main(command) == 0
    (tmp_path / "SHA256SUMS").unlink()
    old = tmp_path / "db1/patroni.yaml"
    old.write_text(old.read_text().replace("ttl: 30", "ttl: 60"))
    assert cli.main(command) == 0
    assert f"{old} has your changes" in capsys.readouterr().err
    assert "ttl: 60" in old.read_text() and "ttl: 30" in old.with_name("patroni.yaml.new").read_text()


def test_chosen_passwords_stay_valid_in_each_file(tmp_path):
    chosen = {name: f'{name}: it\'s #1 "{name}" \\' for name in ("superuser", "replication", "restapi", "application")}
    write_folder(tmp_path, render_export(passwords=chosen), force=False)
    assert stored_passwords(tmp_path, "shop") == chosen
    assert "password 'application: it''s #1" in (tmp_path / "db1/shop.sql").read_text()


def test_contradicting_passwords_are_refused(tmp_path):
    write_folder(tmp_path, render_export(), force=False)
    text = (tmp_path / "db2/userlist.txt").read_text()
    (tmp_path / "db2/userlist.txt").write_text(text.replace('" "', '" "x'))
    with pytest.raises(LabError, match="have different passwords"):
        stored_passwords(tmp_path, "shop")
    (tmp_path / "db2/patroni.yaml").write_text("postgresql: [")
    with pytest.raises(LabError, match="Cannot read the passwords"):
        stored_passwords(tmp_path, "shop")


@pytest.mark.parametrize(
    "arguments",
    [
        ["--real", "-", "--hosts", HOSTS],
        ["--real", "cluster"],
        ["--hosts", HOSTS],
        ["--database", "billing", "--compose", "lab.yaml"],
        ["--real", "cluster", "--hosts", HOSTS, "--compose", "lab.yaml"],
    ],
)
def test_incomplete_or_contradictory_options_write_nothing(arguments, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert cli.main(["export", *arguments]) != 0
    assert not list(tmp_path.iterdir())
