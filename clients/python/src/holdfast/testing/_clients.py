"""Creates the clients of a service for tests, and closes them with it."""

from __future__ import annotations

from typing import Any, TypeVar

from .._async_client import AsyncClient
from .._base_client import BaseClient
from .._client import Client
from .._config import Config
from .._core import Core

C = TypeVar("C", bound=BaseClient)
S = TypeVar("S", bound="ClientSource")


class ClientSource:
    #: The address of the service, as `HOST:PORT`.
    endpoint: str

    def __init__(self) -> None:
        self._cores: list[Core] = []

    def client(self, **options: Any) -> Client:
        """Returns a new client with these options. It ignores the variables `HOLDFAST_*`."""
        return self._make_client(Client, options)

    def async_client(self, **options: Any) -> AsyncClient:
        """Like `client`, for asyncio."""
        return self._make_client(AsyncClient, options)

    def close(self) -> None:
        """Closes all clients."""
        for finish_close in [core.begin_close() for core in self._cores if not core.inherited]:
            finish_close()

    def __enter__(self: S) -> S:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _make_core(self, config: Config) -> Core:
        return Core(config)

    def _make_client(self, kind: type[C], options: dict[str, Any]) -> C:
        client = kind.__new__(kind)
        vars(client).update(_read_environment=dict, _make_core=self._make_core)
        kind.__init__(client, self.endpoint, **options)
        del vars(client)["_make_core"]  # It would keep the client from being pickled.
        self._cores.append(client._core)
        return client
