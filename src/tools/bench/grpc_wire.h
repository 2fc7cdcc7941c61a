// The client's side of one bidirectional gRPC call over HTTP/2 in plain text, without any I/O. It
// does not decode the server's headers, so it cannot tell with which status a call has ended.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "holdfast/result.h"

namespace holdfast::bench {

// Each method appends the bytes that the client must send to `out`.
class GrpcWire {
 public:
  // The server may send this many bytes ahead. The client grants more when half of them are used.
  static constexpr std::uint32_t kReceiveWindow = 1U << 24U;

  // Opens the connection, and starts the call of `path` as its only stream.
  GrpcWire(std::string_view authority, std::string_view path, std::string& out);

  // What does not fit into the server's flow-control windows leaves in a later Receive.
  void Send(std::string_view message, std::string& out);
  // Returns whether a message is waiting for the server's windows.
  bool blocked() const { return !unsent_.empty(); }

  // Removes every complete frame from the front of `in`. It fails with kUnavailable if the server
  // has ended the call, and with kInternal for a malformed frame. The messages that arrived before
  // a failure can still be taken.
  Status Receive(std::string_view& in, std::string& out);
  // Returns the next complete message, which is valid until the next Receive.
  std::optional<std::string_view> TakeMessage();

 private:
  static constexpr std::int64_t kDefaultWindow = 65'535;

  struct Frame;

  Status HandleFrame(const Frame& frame, std::string& out);
  Status HandleData(const Frame& frame, std::string& out);
  Status HandleSettings(const Frame& frame, std::string& out);
  void SendData(std::string& out);

  // The bytes that the client may still send. A new setting can make the stream's window negative.
  std::int64_t connection_window_ = kDefaultWindow;
  std::int64_t stream_window_ = kDefaultWindow;
  std::int64_t initial_window_ = kDefaultWindow;  // The server's last setting for streams.
  std::uint32_t used_receive_window_ = 0;
  std::string unsent_;     // Messages with their prefixes.
  std::string received_;   // Likewise.
  std::size_t taken_ = 0;  // The bytes at the front of `received_` that were already returned.
};

}  // namespace holdfast::bench
