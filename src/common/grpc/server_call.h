// The server's side of one gRPC call on a stream of the HTTP server. It reads and writes messages,
// enforces the deadline and the size limit, and sends the status. It does not use gRPC's library.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/grpc/wire.h"
#include "common/http/http2_stream.h"

namespace google::protobuf {
class MessageLite;
}

namespace holdfast::rpc {

// A subclass handles the events of its stream. It gets OnInput at least once, unless the call ends
// before. It must live until OnClosed, which follows Finish, a cancellation, the deadline or the
// loss of the connection. After any of these, reading and writing do nothing.
class ServerCall : public http::ExchangeObserver {
 public:
  ServerCall(const ServerCall&) = delete;
  ServerCall& operator=(const ServerCall&) = delete;

 protected:
  // The request of `stream` must satisfy IsCall.
  ServerCall(std::shared_ptr<http::Http2Stream> stream, std::size_t max_message_bytes);

  http::Http2Stream& stream() const { return *stream_; }
  // This is BootTime::max() if the client has set none.
  BootTime deadline() const { return deadline_; }
  bool is_finished() const { return is_finished_ || !stream_->can_send(); }

  // Returns the next message if it has arrived. It is valid until the next read, or the end of the
  // current event. A message that is too large or malformed ends the call.
  std::optional<std::string_view> Read();
  bool Read(google::protobuf::MessageLite& message);
  // Returns whether the client has closed its side, and all its messages have been read.
  bool is_input_over() const { return stream_->has_input_ended() && stream_->input().empty(); }
  // These replace Read for a method that takes exactly one message. They succeed only once. The
  // call ends if its client sends nothing of that message for the receive timeout.
  std::optional<std::string_view> ReadRequest();
  bool ReadRequest(google::protobuf::MessageLite& message);

  // If this is false for a call that is not finished, OnPieceSent follows when the client has read.
  bool CanWrite() const { return !is_finished() && !stream_->is_congested(); }
  void Write(std::string_view message);
  void Write(const google::protobuf::MessageLite& message);
  // The status follows the messages that have been written.
  void Finish(const CallStatus& status, http::Trailers&& trailers = {});
  // Finishes the call without waiting for a client that has stopped reading.
  void Abort(const CallStatus& status);

 private:
  void OnDeadline() final;
  std::optional<std::string_view> Decompress(std::string_view message);
  bool Parse(std::optional<std::string_view> bytes, google::protobuf::MessageLite& message);
  void Send(std::string&& buffer);

  const std::shared_ptr<http::Http2Stream> stream_;
  const std::size_t max_message_bytes_;
  BootTime deadline_ = BootTime::max();
  std::string decompressed_;
  bool has_request_ = false;
  bool has_sent_head_ = false;
  bool is_finished_ = false;
};

}  // namespace holdfast::rpc
