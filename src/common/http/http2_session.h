// The server's side of an HTTP/2 connection, on nghttp2. This header is internal to the server.
//
// Output is collected until Flush, so that all responses of a batch leave in one write. Handlers
// and observers never run inside nghttp2 or inside Flush. A stream that has something to tell them
// is scheduled instead, and dispatched from the event loop.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/http/connection.h"
#include "common/http/http2_limits.h"
#include "common/http/http2_stream.h"

struct nghttp2_session;

namespace holdfast::http {

class Http2Session final : public Session {
 public:
  // The bytes that all streams hold.
  struct Buffers {
    std::size_t input = 0;
    std::size_t output = 0;
  };
  enum class FieldsKind { kInterim, kHead, kWholeResponse, kTrailers };

  explicit Http2Session(Connection& connection);
  ~Http2Session() override;
  Http2Session(const Http2Session&) = delete;
  Http2Session& operator=(const Http2Session&) = delete;

  void OnInput() override;
  void OnReadFailed(bool is_end_of_input) override;
  void OnWritten() override;
  void OnResumed() override;
  void OnClosed() override;
  void Flush() override;
  void Drain() override;
  void Stop() override;
  void CheckTimeouts(BootTime now) override;
  std::size_t MemoryBytes() const override;

  // The streams call the remaining methods.
  Connection& connection() const { return connection_; }
  const ServerOptions& options() const { return connection_.server().options; }
  RequestHandler& handler() const { return *connection_.server().handler; }
  Buffers& buffers() { return buffers_; }
  std::size_t open_streams() const { return streams_.size(); }
  // Returns nghttp2's session for a call that may produce output, and asks for a flush.
  nghttp2_session* ForOutput();
  void SubmitFields(Http2Stream& stream, FieldsKind kind, std::span<const FieldView> fields);
  void Schedule(Http2Stream& stream);
  // Makes sure that the deadlines of the streams are checked after `delay`, and returns that time.
  BootTime CheckStreamsAfter(Duration delay);
  void RecordRequest(bool is_duplex);

 private:
  struct Callbacks;
  // A connection that has carried only exchanges has the timeouts of HTTP/1, because such clients
  // may answer no ping while they are idle. Any other is pinged, and may be idle forever.
  enum class Use : std::uint8_t { kUnknown, kExchanges, kDuplex };

  BootTime Now() const { return connection_.server().clock.Now(); }
  bool IsFinished() const;
  // Returns the text for the GOAWAY frame, or null if the client is within its limits.
  const char* FindViolation() const;
  void Dispatch();
  void CheckStreams(BootTime now);
  // Tells the client which streams were the last to be accepted.
  void SubmitGoaway(std::uint32_t code, std::string_view reason = {});
  // Sends GOAWAY if the socket has room for it, and closes all streams.
  void End(std::uint32_t code, std::string_view reason = {});

  Connection& connection_;
  nghttp2_session* session_ = nullptr;
  std::unordered_map<std::int32_t, std::shared_ptr<Http2Stream>> streams_;
  std::vector<std::shared_ptr<Http2Stream>> scheduled_;
  Buffers buffers_;
  FrameBudget budget_;
  Keepalive keepalive_;
  Use use_ = Use::kUnknown;
  BootTime last_active_;
  BootTime next_stream_check_ = BootTime::max();
  // While the session drains, this is when it stops accepting streams.
  std::optional<BootTime> refuse_streams_at_;
  bool closes_when_idle_ = false;

  std::string output_;
  bool is_writing_ = false;
  bool will_resume_ = false;
  bool has_submitted_goaway_ = false;
  // Nothing more is sent. After a fatal error, nghttp2 allows no call but the deletion.
  bool has_ended_ = false;
};

}  // namespace holdfast::http
