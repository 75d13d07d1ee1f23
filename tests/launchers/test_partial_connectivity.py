# SPDX-License-Identifier: Apache-2.0
"""On a partly broken network, the intended links are measured, or the failing pairs are named with the cause."""

import json
import os
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import jsonschema
import pytest
from hosts import Hosts
from needs import skip_or_fail
from sandbox import ROOT, cases_in

NETWORK_KINDS = {"unreachable", "mtu", "other_interface"}
nightly = pytest.mark.nightly


@pytest.fixture
def hosts(folder: Path) -> Iterator[Hosts]:
    if os.geteuid() != 0 or subprocess.run(["unshare", "--net", "true"], check=False).returncode != 0:
        skip_or_fail("emulated hosts need root")
    made = Hosts(folder)
    yield made
    made.close()


def check(hosts: Hosts, *arguments: str, **variables: str) -> dict[str, Any]:
    """The record of a check, with only the findings about paths: all hosts share this machine's CPUs."""
    done = hosts.run("check", "--format", "json", "--budget", "1s", *arguments, **variables)
    assert done.printed, done.logs
    record = json.loads(done.printed)
    assert set(done.codes) == {0 if record["fine"] else 3}, done.logs
    return {**record, "findings": [one for one in record["findings"] if one["kind"] in NETWORK_KINDS]}


def run_arguments(hosts: Hosts) -> list[str]:
    config = hosts.folder / "bench.yaml"
    config.write_text(config.read_text().replace("[2, 4]", f"[{hosts.count}]"))
    return ["run", "bench.yaml"]


def used(record: dict[str, Any]) -> list[str]:
    assert record["links"] and not record["findings"], record["findings"]
    return [f"{rank['interface']['name']} {rank['address']}" for rank in record["ranks"]]


def narrow_port(hosts: Hosts, host: int, mtu: int, port_mtu: int) -> None:
    for one in range(hosts.count):
        hosts.ip(one, f"link set eth0 mtu {mtu} gso_max_segs 1")
        hosts.ip("switch", f"link set eth0p{one} mtu {port_mtu if one == host else mtu}")


# Which network is measured.


def test_a_second_card_in_the_subnet_is_found_out_until_the_routes_are_right(hosts: Hosts) -> None:
    hosts.make(2).plug("eth1", "10.88.0.{}/24", first=11)
    record = check(hosts, "--interface", "eth1")
    (finding,) = record["findings"]
    assert (finding["kind"], finding["mend"], finding["hosts"]) == ("other_interface", True, ["h0", "h1"])
    assert "leave by eth0" in finding["text"] and hosts.sent(0, "eth0") > hosts.sent(0, "eth1")
    assert [rank["interface"]["name"] for rank in record["ranks"]] == ["eth0", "eth0"]
    for host in (0, 1):
        hosts.shell(host, "echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore")
        hosts.ip(host, f"route add 10.88.0.{12 - host} dev eth1 src 10.88.0.{11 + host}", "neigh flush all")
    assert used(check(hosts, "--interface", "eth1")) == ["eth1 10.88.0.11", "eth1 10.88.0.12"]


def test_a_run_records_the_card_that_carried_the_data(hosts: Hosts) -> None:
    hosts.make(2).plug("eth1", "10.88.0.{}/24", first=11)
    done = hosts.run(*run_arguments(hosts), "--interface", "eth1")
    assert done.codes == [0, 0] and "\n- on h0, h1 the data leave by eth0" in done.printed, done.logs
    (case,) = cases_in(hosts.folder)
    assert case["communicator"].endswith("tcp on 10.88.0.11 via eth0")
    assert case["findings"][0]["kind"] == "other_interface"
    schema = json.loads((ROOT / "docs/schema/result.schema.json").read_text())
    jsonschema.validate([case], {"$defs": schema["$defs"], **schema["properties"]["cases"]})


@nightly
def test_routes_by_source_address_do_not_move_gloos_unbound_connections(hosts: Hosts) -> None:
    hosts.make(2).plug("eth1", "10.88.0.{}/24", first=11)
    for host in (0, 1):
        hosts.ip(host, "route add 10.88.0.0/24 dev eth1 table 7", f"rule add from 10.88.0.{11 + host} lookup 7")
    record = check(hosts, "--interface", "eth1")
    busier = [max(("eth0", "eth1"), key=lambda name, host=host: hosts.sent(host, name)) for host in (0, 1)]
    assert [rank["interface"]["name"] for rank in record["ranks"]] == busier == ["eth1", "eth0"]
    assert any(one["hosts"] == ["h1"] and "leave by eth0" in one["text"] for one in record["findings"])


@nightly
def test_data_that_arrive_by_the_other_card_are_noticed(hosts: Hosts) -> None:
    hosts.make(2).plug("eth1", "10.88.0.{}/24", first=11)
    for host in (0, 1):
        hosts.ip(host, f"route add 10.88.0.{12 - host} dev eth1 src 10.88.0.{11 + host}")
        hosts.shell(host, "for file in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 >$file; done")
    wrong = hosts.shell(0, "cat /sys/class/net/eth0/address").strip()
    hosts.ip(1, f"neigh replace 10.88.0.11 lladdr {wrong} dev eth1")
    (finding,) = check(hosts, "--interface", "eth1")["findings"]
    assert finding["hosts"] == ["h0"] and "arrive by eth0" in finding["text"] and "arp_ignore" in finding["remedy"]


def test_gloos_variable_is_followed_unless_an_interface_is_given(hosts: Hosts) -> None:
    hosts.make(2).plug("ib0", "10.99.0.{}/24")
    assert used(check(hosts, GLOO_SOCKET_IFNAME="ib0")) == ["ib0 10.99.0.1", "ib0 10.99.0.2"]
    assert hosts.sent(0, "ib0") > hosts.sent(0, "eth0")
    assert used(check(hosts, "--interface", "eth0", GLOO_SOCKET_IFNAME="ib0")) == ["eth0 10.88.0.1", "eth0 10.88.0.2"]


@pytest.mark.parametrize("value", ["ib7", "lo"])
def test_a_wrong_value_of_gloos_variable_is_named_by_all(hosts: Hosts, value: str) -> None:
    done = hosts.make(2).run("check", GLOO_SOCKET_IFNAME=value)
    assert done.codes == [2, 2] and all("GLOO_SOCKET_IFNAME" in log for log in done.logs), done.logs


@pytest.mark.parametrize("interface", ["eth0,ens5", pytest.param("10.88.0.0/24", marks=nightly)])
def test_one_command_line_serves_cards_of_different_names(hosts: Hosts, interface: str) -> None:
    hosts.make(2).ip(1, "link set eth0 down", "link set eth0 name ens5 up")
    assert used(check(hosts, "--interface", interface)) == ["eth0 10.88.0.1", "ens5 10.88.0.2"]


@pytest.mark.parametrize("place", [(), pytest.param(("--rendezvous", "file:meet"), marks=nightly)], ids=["tcp", "file"])
def test_of_a_cards_addresses_one_that_is_reached_is_taken(hosts: Hosts, place: tuple[str, ...]) -> None:
    """The first addresses share a subnet as well, so only trying them tells."""
    hosts.make(2).plug("ib0", "192.168.5.{}/24")
    for host in (0, 1):
        hosts.add_sink(host)
        hosts.ip(host, f"address add 10.99.0.{host + 1}/24 dev ib0", f"rule add to 192.168.5.{2 - host} lookup 100")
    assert used(check(hosts, "--interface", "ib0", *place)) == ["ib0 10.99.0.1", "ib0 10.99.0.2"]


def test_bare_ipv6_addresses_work(hosts: Hosts) -> None:
    hosts.make(2)
    for host in (0, 1):
        hosts.ip(host, f"address add fd88::{host + 1}/64 dev eth0 nodad")
    hosts.ip(1, "address del 10.88.0.2/24 dev eth0")
    for arguments in ((), ("--interface", "eth0")):
        assert used(check(hosts, *arguments, MASTER_ADDR="fd88::1")) == ["eth0 fd88::1", "eth0 fd88::2"]


def test_hosts_of_one_name_are_told_apart(hosts: Hosts) -> None:
    done = hosts.make(2).run(*run_arguments(hosts), name="pod")
    assert "2 ranks on pod (10.88.0.1), pod (10.88.0.2)." in done.printed, done.logs
    assert cases_in(hosts.folder)[0]["hosts"] == ["pod (10.88.0.1)", "pod (10.88.0.2)"]


# Which cause is named.


def test_a_firewall_is_named_by_all_ranks_of_a_run(hosts: Hosts) -> None:
    hosts.make(2).firewall(0, 1)
    done = hosts.run(*run_arguments(hosts), "--timeout", "6s")
    assert done.codes == [3, 3]
    for log in done.logs:
        assert "no answer from h1 to h0 at 10.88.0.1: a firewall" in log and "open the TCP ports" in log, log


@pytest.mark.parametrize(
    ("action", "words"), [("prohibit", "no route"), pytest.param("lookup 100", "no answer", marks=nightly)]
)
def test_a_check_names_a_pair_that_is_not_in_the_ring(hosts: Hosts, action: str, words: str) -> None:
    hosts.make(4).firewall(3, 1, action)
    (finding,) = check(hosts, "--timeout", "10s")["findings"]
    assert (finding["kind"], finding["hosts"]) == ("unreachable", ["h1", "h3"]) and words in finding["text"]


def test_a_narrow_switch_port_is_named_with_its_host(hosts: Hosts) -> None:
    narrow_port(hosts.make(3), 2, 9000, 1500)
    (finding,) = check(hosts, "--timeout", "6s")["findings"]
    assert (finding["kind"], finding["hosts"]) == ("mtu", ["h2"]) and "9000 bytes" in finding["text"]


@nightly
@pytest.mark.parametrize(("host", "mtu", "port_mtu"), [(0, 9000, 1500), (1, 1500, 1400)])
def test_a_run_names_the_mtu_of_any_port(hosts: Hosts, host: int, mtu: int, port_mtu: int) -> None:
    narrow_port(hosts.make(3), host, mtu, port_mtu)
    done = hosts.run(*run_arguments(hosts), "--timeout", "6s")
    assert done.codes == [3, 3, 3]
    assert all(f"h{host} is in all of these pairs" in log and "MTU" in log for log in done.logs), done.logs


@nightly
def test_a_bridge_with_the_same_address_on_every_host_is_named(hosts: Hosts) -> None:
    hosts.make(2)
    for host in (0, 1):
        hosts.ip(host, "link add docker0 up type bridge", "address add 172.17.0.1/16 dev docker0")
    (finding,) = check(hosts, "--interface", "docker0")["findings"]
    assert "the same address" in finding["text"]


# What is slow or late, but works.


@nightly
def test_hosts_with_different_mtus_agree_on_the_smaller(hosts: Hosts) -> None:
    narrow_port(hosts.make(2), 1, 9000, 1500)
    hosts.ip(1, "link set eth0 mtu 1500")
    assert len(used(check(hosts))) == 2


@nightly
def test_very_slow_links_with_short_queues_pass(hosts: Hosts) -> None:
    hosts.make(3)
    for host in range(3):
        hosts.shell(host, "tc qdisc add dev eth0 root tbf rate 100kbit burst 1600 limit 3200")
    assert len(used(check(hosts))) == 3


@nightly
@pytest.mark.parametrize("outage_s", [0, 8], ids=["within the first attempt", "beyond it"])
def test_neither_an_outage_nor_a_rank_that_does_not_run_fails_a_pair(hosts: Hosts, outage_s: int) -> None:
    """The first attempt lasts 10 s, of which 3 have passed at the note. Rank 0 is stopped for the rest and more."""
    hosts.make(2).firewall(1, 0)
    hosts.start(*run_arguments(hosts), "--timeout", "40s")
    while "keeps trying" not in hosts.log(1):
        assert hosts.ranks[1].poll() is None, hosts.log(1)
        time.sleep(0.02)
    hosts.ranks[0].send_signal(signal.SIGSTOP)
    time.sleep(outage_s)
    hosts.ip(1, "rule del prio 20")
    time.sleep(12 - outage_s)
    hosts.ranks[0].send_signal(signal.SIGCONT)
    done = hosts.wait()
    assert done.codes == [0, 0], done.logs
