#include "common/process/free_port.h"

#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <random>
#include <string>
#include <utility>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "common/base/errors.h"
#include "common/base/file_descriptor.h"

namespace holdfast::bench {
namespace {

constexpr std::size_t kMaxReservations = 256;

// Returns a socket that is bound to the address, or an empty descriptor if the address is taken.
template <typename Address>
FileDescriptor BindSocket(int family, const Address& address, std::size_t size) {
  FileDescriptor bound(socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (bound.ok() && bind(bound.get(), reinterpret_cast<const sockaddr*>(&address),
                         static_cast<socklen_t>(size)) != 0) {
    bound.Close();
  }
  return bound;
}

FileDescriptor Reserve(int port) {
  const std::string name = "holdfast-port-" + std::to_string(port);
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  // A leading zero byte makes the name abstract. See unix(7).
  name.copy(&address.sun_path[1], name.size());
  return BindSocket(AF_UNIX, address, offsetof(sockaddr_un, sun_path) + 1 + name.size());
}

sockaddr_in OnLoopback(int port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<std::uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

bool CanBind(int port) {
  const sockaddr_in address = OnLoopback(port);
  const FileDescriptor probe = BindSocket(AF_INET, address, sizeof address);
  // A process that another thread is starting keeps a copy of the probe open until its exec.
  const int on = 1;
  return probe.ok() && setsockopt(probe.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0;
}

void KeepReservation(FileDescriptor reservation) {
  static std::mutex mutex;
  static std::deque<FileDescriptor> reservations;
  const std::lock_guard lock(mutex);
  reservations.push_back(std::move(reservation));
  if (reservations.size() > kMaxReservations) {
    reservations.pop_front();
  }
}

}  // namespace

Result<int> FreePort() {
  std::random_device seed;
  std::uniform_int_distribution<int> any(20'000, 32'000);
  for (int attempt = 0; attempt < 200; ++attempt) {
    const int port = any(seed);
    if (FileDescriptor reservation = Reserve(port); reservation.ok() && CanBind(port)) {
      KeepReservation(std::move(reservation));
      return port;
    }
  }
  return UnavailableError("no free port between 20000 and 32000");
}

Result<std::vector<int>> FreePorts(int count) {
  std::vector<int> ports;
  while (static_cast<int>(ports.size()) < count) {
    const Result<int> port = FreePort();
    if (!port.ok()) {
      return port.error();
    }
    ports.push_back(*port);
  }
  return ports;
}

bool Listens(int port) {
  const sockaddr_in address = OnLoopback(port);
  const FileDescriptor probe(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  return connect(probe.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

}  // namespace holdfast::bench
