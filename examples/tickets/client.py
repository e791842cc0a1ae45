"""A client of ticket_service. It answers each line of its input: "count", or a record such as "draw".

    client.py HOST:PORT,... KEY_AND_CERTIFICATE.pem CA.pem

docs/manual/running-a-service.md shows how to generate the package `quorate.v1`.
"""
# mypy: disable-error-code="import"

import sys
import time
from pathlib import Path
from typing import Any

import grpc
from quorate.v1.proposals_pb2 import ProposalId, ProposeRequest, QueryRequest
from quorate.v1.proposals_pb2_grpc import ProposalsStub


def is_final(error: grpc.RpcError) -> bool:
    """A refusal may have any code, so its reason counts, which follows the message in quorate's trailer."""
    status = dict(error.trailing_metadata() or ()).get("quorate-status-bin", b"")
    reason = status[6 + int.from_bytes(status[1:3], "little"):][:1]
    return bool(reason == b"\x12" or error.code() == grpc.StatusCode.INVALID_ARGUMENT)


class Client:
    def __init__(self, addresses: list[str], tls: grpc.ChannelCredentials) -> None:
        self.members = [ProposalsStub(grpc.secure_channel(address, tls)) for address in addresses]
        self.session = self.call("Propose", ProposeRequest(proposal_id=ProposalId()))
        self.sequence = 0

    def call(self, method: str, request: object) -> Any:
        """Tries one member after the other. Each passes a write on to the leader."""
        deadline = time.monotonic() + 60
        while True:
            try:
                return getattr(self.members[0], method)(request, timeout=2)
            except grpc.RpcError as error:
                if is_final(error) or time.monotonic() > deadline:
                    raise
            self.members.append(self.members.pop(0))
            time.sleep(0.05)

    def write(self, record: bytes) -> bytes:
        """Every attempt has the same id, so the record applies once. A refusal raises grpc.RpcError."""
        self.sequence += 1
        once = ProposalId(session_epoch=self.session.epoch, session_offset=self.session.base_offset,
                          sequence=self.sequence, settled_below=self.sequence)
        return bytes(self.call("Propose", ProposeRequest(records=[record], proposal_id=once)).results[0])

    def read(self, query: bytes) -> bytes:
        return bytes(self.call("Read", QueryRequest(query=query)).answer)


def main() -> None:
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    own, authority = (Path(name).read_bytes() for name in sys.argv[2:])
    client = Client(sys.argv[1].split(","), grpc.ssl_channel_credentials(authority, own, own))
    for line in sys.stdin:
        command = line.strip().encode()
        try:
            print((client.read(command) if command == b"count" else client.write(command)).decode(), flush=True)
        except grpc.RpcError as error:
            print(f"{error.code().name}: {error.details()}", flush=True)


if __name__ == "__main__":
    main()
