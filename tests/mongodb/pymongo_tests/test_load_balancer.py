"""A client with `loadBalanced=true`, whose connections a TCP proxy spreads over the nodes."""
import contextlib
import dataclasses
import itertools
import select
import socket
import socketserver
import threading
from concurrent.futures import ThreadPoolExecutor

from database_case import DEPLOYMENT, DatabaseCase
from launcher import HOST

THREADS = 4


class Relay(socketserver.BaseRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError), socket.create_connection((HOST, next(self.server.ports))) as node:
            peers = {self.request: node, node: self.request}
            while True:
                for source in select.select(list(peers), [], [])[0]:
                    data = source.recv(1 << 16)
                    if not data:
                        return
                    peers[source].sendall(data)


class RoundRobinProxy(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, ports):
        super().__init__((HOST, 0), Relay)
        self.ports = itertools.cycle(ports)


class LoadBalancer(DatabaseCase):
    def setUp(self):
        super().setUp()
        proxy = self.enterContext(RoundRobinProxy(DEPLOYMENT.ports))
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        self.addCleanup(proxy.shutdown)

        uri = dataclasses.replace(DEPLOYMENT, ports=[proxy.server_address[1]]).uri()
        self.balanced = self.connect(uri, loadBalanced=True)
        self.items = self.balanced[self.db.name].items
        self.items.insert_many([{"_id": n, "count": 0} for n in range(300)])

    def in_threads(self, work):
        with ThreadPoolExecutor(THREADS) as pool:
            return list(pool.map(work, range(40)))

    def test_cursors_return_every_document(self):
        counts = self.in_threads(lambda _: len(list(self.items.find(batch_size=50))))
        self.assertEqual(set(counts), {300})

    def test_transactions_commit_once(self):
        def transact(n):
            def increment_twice(session):
                for _ in range(2):
                    self.items.update_one({"_id": n}, {"$inc": {"count": 1}}, session=session)

            with self.balanced.start_session() as session:
                session.with_transaction(increment_twice)

        self.in_threads(transact)
        self.assertEqual(self.items.count_documents({"count": 2}), 40)

    def test_a_change_stream_sees_the_writes_of_other_connections(self):
        with self.items.watch(batch_size=5) as stream:
            self.in_threads(lambda n: self.items.delete_one({"_id": n}))
            deleted = sorted(next(stream)["documentKey"]["_id"] for _ in range(40))
        self.assertEqual(deleted, list(range(40)))
