"""A proxy between a mirror and its source."""

import socket
import struct
import threading

FETCH, API_VERSIONS, DESCRIBE_LOG_DIRS = 1, 18, 35
DESCRIBE_SHARE_GROUP_OFFSETS = 90


class Proxy:
    """Stands at the source's address, and can change the responses of one API."""

    def __init__(self, source, api=FETCH):
        self.key = struct.pack(">h", api)
        self.server = socket.create_server(("127.0.0.1", 0))
        self.port, self.change = self.server.getsockname()[1], lambda response: response
        self.bootstrap_servers = f"127.0.0.1:{self.port}"
        self.target = int(source.bootstrap_servers.split(":")[1])
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            threading.Thread(target=self.serve, args=[self.server.accept()[0]], daemon=True).start()

    def serve(self, client):
        def frame(stream):
            size = stream.read(4)
            return size + stream.read(int.from_bytes(size, "big"))

        with client, socket.create_connection(("127.0.0.1", self.target)) as broker:
            requests, responses = client.makefile("rb"), broker.makefile("rb")
            while request := frame(requests):
                broker.sendall(request)
                address = [b"127.0.0.1" + struct.pack(">i", it) for it in (self.target, self.port)]
                response = frame(responses).replace(*address)
                client.sendall(self.change(response) if request[4:6] == self.key else response)
