// Keeps accepted connections until their first bytes show whether they speak HTTP/1 or HTTP/2. It
// only peeks, so the server that gets a connection reads it from its start. Not thread-safe.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <unordered_map>

#include "common/base/file_descriptor.h"
#include "common/grpc/http_version.h"

namespace holdfast::net {

struct NewConnection {
  FileDescriptor descriptor;
  int listening_socket = -1;
  // The end of the time in which it must show its protocol and authenticate.
  std::chrono::steady_clock::time_point deadline;
};

class NewConnections {
 public:
  // Runs inside Add and ProcessInput.
  using OnDetected = std::function<void(HttpVersion, NewConnection)>;

  explicit NewConnections(OnDetected on_detected);

  // The connection must be non-blocking.
  void Add(NewConnection connection);
  // Call this whenever descriptor() is readable.
  void ProcessInput();
  // Closes the connections whose deadline has passed, and returns their number.
  std::size_t CloseLate(std::chrono::steady_clock::time_point now);
  void CloseAll() { waiting_.clear(); }

  int descriptor() const { return epoll_.get(); }
  bool empty() const { return waiting_.empty(); }

 private:
  void Detect(int descriptor, bool input_ended);

  const OnDetected on_detected_;
  const FileDescriptor epoll_;
  std::unordered_map<int, NewConnection> waiting_;
};

}  // namespace holdfast::net
