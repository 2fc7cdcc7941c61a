"""Replacing, adding and removing machines that run their own etcd, and renewing their certificates, under load."""

import os
import pathlib
import shutil
import signal
import socket
import ssl
import types

from lib import balancer, harness, machines

USAGE, UNAVAILABLE, NOT_DONE = 64, 69, 75


class Members(machines.TestCase):
    def begin_load(self, cluster, *words):
        """Returns a function that checks that nothing was violated, and that a lock was held throughout."""
        verify = self.in_background(cluster, "verify", "--duration", "10m", "--clients", "4", *words)
        holder = self.in_background(cluster, "lock", "held", "--ttl", "15s", *words, "--", "sh", "-c",
                                    "echo held; exec sleep 600")
        holder.wait_line(lambda line: line == "held", "the lock")
        before = cluster.json("describe", "held")["holder"]["fencing_token"]

        def check():
            if holder.process.poll() is not None:
                self.fail(f"the lock was lost: {holder.wait()}\n{cluster.logged()}")
            self.assertEqual(cluster.json("describe", "held")["holder"]["fencing_token"], before)
            verify.send(signal.SIGINT)
            report = verify.wait(machines.DEADLINE)
            self.assertEqual((report.code, "SOUND" in report.out), (0, True), report)
        return check

    def wait_for_renewal(self, cluster):
        """A holder has time to get past one dead machine. It need not get past three within one TTL."""
        def end_of_lease():
            holder = cluster.json("describe", "held")["holder"]
            return holder["held_for_ms"] + holder["lease_left_ms"]
        before = end_of_lease()
        harness.wait_until(lambda: end_of_lease() > before + 1000, cluster.logged)

    def test_every_machine_is_wiped_and_replaced_in_turn(self):
        """In the end, the aged data can only have come from snapshots of the old machines."""
        cluster, facts = self.aged_cluster()
        check = self.begin_load(cluster)
        old_copy = pathlib.Path(shutil.copytree(cluster.admin.parent, self.path("old-copy")), "admin")
        members = {row["member_id"] for row in cluster.wait_healthy().values()}

        # The old folder is enough, without any command.
        cluster["a"].wipe()
        cluster.deploy("a")
        cluster.wait_status(lambda status: status["healthy"] and status["machines"][0]["member_id"] not in members, "a")

        # The command is killed once it has written the folder, and is repeated. Meanwhile no other one runs.
        cluster.make_leader("b.example")
        self.wait_for_renewal(cluster)
        cluster["b"].wipe()
        self.assertIn("remove the member of b.example", cluster.run("cluster", "replace", "b.example", "--dry-run").out)
        first = self.in_background(cluster, "cluster", "replace", "b.example")
        self.assertIn("copy ", first.process.stderr.readline())
        refusal = harness.run("cluster", "remove", "c.example", "--profile", str(old_copy), "-o", "json")
        self.assert_error(refusal, UNAVAILABLE, contains="began `holdfast cluster replace b.example")
        first.close()
        self.assertIn("is unfinished", str(cluster.json("cluster", "status", code=1)["warnings"]))
        again = self.in_background(cluster, "cluster", "replace", "b.example")
        harness.wait_until(lambda: cluster.etcdctl("a", "member", "list").stdout.count(b"\n") == 2
                           or again.process.poll() is not None, "the removal", machines.DEADLINE)
        if again.process.poll() is not None:
            self.fail(f"the command did not wait for the machine: {again.wait()}\n{cluster.logged()}")
        cluster.deploy("b")
        self.assertEqual(again.wait(machines.DEADLINE).code, 0, cluster.logged())

        cluster.make_standby("c.example")
        self.wait_for_renewal(cluster)
        cluster["c"].wipe()
        cluster.json("cluster", "replace", "c.example", "--with", "f.example", "--no-wait")
        cluster.deploy("f")
        cluster.json("cluster", "replace", "c.example", "--with", "f.example")

        rows = cluster.wait_healthy()
        self.assertEqual(list(rows), ["a.example", "b.example", "f.example"])
        self.assertEqual(members & {row["member_id"] for row in rows.values()}, set())
        self.assertEqual(harness.run("identity", "add", "shop", "--profile", str(old_copy)).code, 0)
        self.assertEqual((old_copy / "clients/shop/endpoints").read_text(), (cluster.admin / "endpoints").read_text())
        self.assertEqual(cluster.json("cluster", "status")["warnings"], [])
        for name in "abf":
            self.assertIn("joining the cluster as a learner", cluster[name].logged())
        check()
        facts.check(cluster)

    def test_grows_to_five_and_shrinks_again(self):
        cluster, facts = self.aged_cluster()
        check = self.begin_load(cluster)
        members = {name: cluster[name].children()["etcd"] for name in "abc"}
        self.assert_error(cluster.run("cluster", "add", "d.exmaple", "-o", "json"), USAGE, contains="be resolved")
        cluster.json("cluster", "add", "d.example,e.example", "--no-wait")
        cluster.deploy("de")
        self.assertTrue(cluster.json("cluster", "add", "d.example", "e.example")["healthy"])
        self.assertEqual({name: cluster[name].children()["etcd"] for name in "abc"}, members)

        # The nodes use the new members, so the cluster survives the loss of two old machines.
        cluster["a"].power_off()
        cluster["b"].power_off()
        cluster.token("with-three-of-five")
        facts.check(cluster)
        cluster["a"].start()
        cluster["b"].start()
        cluster.wait_healthy()

        leaving = sorted({cluster.etcd_leader(), "d.example", "e.example"})[:2]
        for _ in range(2):
            cluster.json("cluster", "remove", *leaving)
        staying = cluster.wait_healthy()
        self.assertEqual(len(staying), 3)
        for name in leaving:
            cluster[name].wait_logged("this machine is not in the cluster's list")
            self.assertEqual(cluster[name].children(), {})
        harness.wait_until(lambda: cluster.run("doctor").code == 0, lambda: f"no alarm: {cluster.run('doctor')}")
        self.assertEqual({peer["name"] for peer in cluster.json("status")["node"]["nodes"]}, set(staying))
        check()
        facts.check(cluster)

    def test_rolling_restart_with_another_etcd_behind_one_address(self):
        cluster, facts = self.aged_cluster(options=("--alias", "127.0.0.1"))
        nodes = [types.SimpleNamespace(name=f"node{number}", host=name, address=f"{name}:7420")
                 for number, name in enumerate(machines.HOSTS[:3], 1)]
        front = balancer.Balancer("tcp", types.SimpleNamespace(folder=self.folder, nodes=nodes,
                                                               ca=str(cluster.admin / "ca.pem")))
        self.addCleanup(front.kill)
        check = self.begin_load(cluster, "--endpoints", front.address)
        members = {name: row["member_id"] for name, row in cluster.wait_healthy().items()}
        program = shutil.copy(shutil.which("etcd"), self.path("etcd-of-the-next-release"))
        for name in "abc":
            self.assertEqual(cluster[name].stop(), 0)
            cluster[name].start("--set", f"cluster.etcd_program={program}")
            rows = cluster.wait_healthy()
            self.assertEqual(os.readlink(f"/proc/{cluster[name].children()['etcd']}/exe"), program)
        self.assertEqual({name: row["member_id"] for name, row in rows.items()}, members)
        check()
        facts.check(cluster)

    def test_renews_certificates_without_a_restart(self):
        cluster = self.cluster()
        children = [cluster[name].children() for name in "ab"]

        def serials(host):
            files = cluster[host].folder / "credentials"
            found = []
            for port in (7420, 7430, 7431, 7432, 7433):
                ca = cluster.admin / "ca.pem" if port == 7420 else files / "node-ca.pem"
                context = ssl.create_default_context(cafile=ca)
                context.load_cert_chain(files / "node.pem", files / "node.key")
                context.set_alpn_protocols(["h2", "http/1.1"])
                with context.wrap_socket(socket.create_connection((host, port)), server_hostname=host) as link:
                    found.append(link.getpeercert()["serialNumber"])
            return set(found)

        before = serials("a.example") | serials("c.example")
        cluster["c"].stop()
        partly = cluster.json("cluster", "renew", code=NOT_DONE)
        self.assertEqual([row["renewed"] for row in partly["machines"]], [True, True, False])
        cluster["c"].start()
        cluster.wait_healthy()
        cluster.json("cluster", "renew")
        harness.wait_until(lambda: not before & (serials("a.example") | serials("c.example")), "new certificates")
        self.assertEqual([cluster[name].children() for name in "ab"], children)
        cluster.token("after-renewal")


if __name__ == "__main__":
    machines.main()
