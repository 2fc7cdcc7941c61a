// A non-blocking UDP socket for gossip, and host name resolution.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/file_descriptor.h"
#include "holdfast/result.h"

namespace holdfast::gossip {

// Resolves HOST:PORT to all of its IP:PORT addresses, or to none on failure. It may block on DNS.
// If `is_outage` is given, it is set to true when the resolver could not tell whether HOST exists.
std::vector<std::string> Resolve(const std::string& address, bool* is_outage = nullptr);

class UdpSocket {
 public:
  struct Datagram {
    std::string from;
    std::string bytes;
  };

  // Binds to HOST:PORT. Port 0 selects a free port. Returns kUnavailable with the reason on
  // failure.
  static Result<std::unique_ptr<UdpSocket>> Bind(const std::string& address);

  int descriptor() const { return descriptor_.get(); }
  // Returns the bound IP:PORT.
  const std::string& address() const { return address_; }

  // Sends a datagram to IP:PORT without blocking. Errors are ignored, because UDP may lose it
  // anyway.
  void Send(const std::string& address, std::string_view bytes) const;
  // Returns the next datagram, or nullopt if none is waiting.
  std::optional<Datagram> Receive() const;

 private:
  UdpSocket(int descriptor, int family) : descriptor_(descriptor), family_(family) {}

  const FileDescriptor descriptor_;
  const int family_;
  std::string address_;
};

}  // namespace holdfast::gossip
