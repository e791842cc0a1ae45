"""Sends single Kafka and gRPC requests on a bare socket, for access checks that no client library can exercise."""

import socket
import ssl
import struct
from contextlib import suppress

from nodes import TIMEOUT_S

DATA, HEADERS, SETTINGS = 0, 1, 4  # HTTP/2 frame types
END_STREAM, END_HEADERS = 1, 4


def connect(port: int) -> socket.socket:
    return socket.create_connection(("127.0.0.1", port), TIMEOUT_S)


def serves_kafka(connection: socket.socket) -> bool:
    """Sends an ApiVersions request and returns whether a response arrives. Closes the connection afterwards."""
    with connection, suppress(ConnectionError, ssl.SSLError):
        connection.sendall(struct.pack(">ihhih", 10, 18, 0, 0, -1))
        return connection.recv(4) != b""
    return False


def finalized_level(port: int, feature: str) -> int:
    """Reads a feature's level from an ApiVersions response, which names it first as supported, then as finalized."""
    request = struct.pack(">hhih", 18, 4, 0, -1) + b"\0\5test\2" + b"1\0"
    with connect(port) as connection, connection.makefile("rb") as response:
        connection.sendall(len(request).to_bytes(4) + request)
        _, _, finalized = response.read(int.from_bytes(response.read(4))).split(feature.encode())
    return int.from_bytes(finalized[:2])


def call_grpc(port: int, method: str, payload: bytes = b"") -> bytes | None:
    """Calls a gRPC method. Returns the raw trailers, which hold the status text, or None if the connection closed."""
    def frame(kind: int, flags: int, stream: int, body: bytes) -> bytes:
        return len(body).to_bytes(3) + struct.pack(">BBI", kind, flags, stream) + body

    fields = {":method": "POST", ":scheme": "http", ":path": f"/quorate.v1.{method}", ":authority": "localhost",
              "content-type": "application/grpc", "te": "trailers", "grpc-timeout": "100S"}
    headers = b"".join(bytes([0, len(key), *key.encode(), len(text), *text.encode()]) for key, text in fields.items())
    with connect(port) as connection, connection.makefile("rb") as responses, suppress(ConnectionError):
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0, b"") +
                           frame(HEADERS, END_HEADERS, 1, headers) +
                           frame(DATA, END_STREAM, 1, struct.pack(">BI", 0, len(payload)) + payload))
        while header := responses.read(9):
            body = responses.read(int.from_bytes(header[:3]))
            if header[3] == HEADERS and header[4] & END_STREAM:
                return body
    return None
