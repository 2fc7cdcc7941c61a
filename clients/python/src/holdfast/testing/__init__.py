"""Two ways to test code that uses Holdfast: a service in memory, and a real server in a temporary directory.

    with holdfast.testing.MemoryService() as service:
        lock = service.client().lock("orders/42")
        service.lose("orders/42")
        assert not lock.held
"""

from ._memory import MemoryService
from ._server import TemporaryServer

__all__ = ["MemoryService", "TemporaryServer"]
