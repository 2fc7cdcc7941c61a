// The socket of gossip.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::gossiper {

// All addresses of HOST:PORT, as IP:PORT. May take as long as the name service does.
std::vector<std::string> Resolve(const std::string& address);

class UdpSocket {
 public:
  struct Datagram {
    std::string from;
    std::string bytes;
  };

  // HOST:PORT; port 0 takes a free one. kUnavailable says why not.
  static Result<std::unique_ptr<UdpSocket>> Bind(const std::string& address);
  ~UdpSocket();
  UdpSocket(const UdpSocket&) = delete;
  UdpSocket& operator=(const UdpSocket&) = delete;

  int descriptor() const { return descriptor_; }
  // IP:PORT with the port that it has.
  const std::string& address() const { return address_; }

  // Neither blocks. What cannot be sent is lost, as it may be on the way. `address`: IP:PORT.
  void Send(const std::string& address, std::string_view bytes) const;
  std::optional<Datagram> Receive() const;

 private:
  UdpSocket(int descriptor, int family) : descriptor_(descriptor), family_(family) {}

  const int descriptor_;
  const int family_;
  std::string address_;
};

}  // namespace holdfast::gossiper
