// One stream of an HTTP/2 connection. Usually it is an Exchange, whose handler gets the complete
// request. A handler can instead take it as a duplex stream (RequestHandler::TakeStream). It then
// reads the body as it arrives, sends at any time, and has no timeout but its own deadline.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/time.h"
#include "common/http/exchange.h"
#include "common/http/http2_head.h"

namespace holdfast::http {

class Http2Session;

using FieldView = std::pair<std::string_view, std::string_view>;
using Trailers = std::vector<std::pair<std::string_view, std::string>>;  // The names are literals.

class Http2Stream final : public Exchange, public std::enable_shared_from_this<Http2Stream> {
 public:
  Http2Stream(Http2Session& session, std::int32_t id);

  HttpRequest& request() override { return request_; }
  const ClientInfo& client() const override { return *client_; }
  void MarkAuthenticated() override;
  void MarkHealthCheck() override;
  void DisableTimeouts() override;
  Status AdmitLongRequest() override;
  void SetObserver(ExchangeObserver& new_observer) override;
  ExchangeObserver* observer() const override { return observer_; }
  void Respond(HttpResponse&& response) override;
  void BeginStream(HttpResponse&& response) override;
  void SendPiece(std::string&& piece, bool last) override;
  void Drop() override;

  // The remaining public methods are for a duplex stream.
  bool is_head_truncated() const { return head_.is_truncated(); }
  // Returns whether the connection is still evictable, so that its memory is bounded with others.
  bool is_evictable() const;
  // Returns the unread input. Its bytes stay valid until the observer's current event returns.
  std::string_view input() const { return std::string_view(request_.body).substr(consumed_); }
  bool has_input_ended() const { return has_input_ended_; }
  void Consume(std::size_t bytes);
  // Counts memory that the observer keeps until the close as input. That may reset the stream.
  void Retain(std::size_t bytes);
  // Lets the client send a window's worth beyond what has arrived.
  void RequestInput();
  // While `is_awaited` is true, the stream is refused if this is not called again within the
  // receive timeout. The observer must not have acted on it yet, because the client may retry.
  void SetAwaitsRequest(bool is_awaited);
  // Leads to OnInput, for an observer that has left input unread.
  void RepeatInputEvent();
  // Leads to OnDeadline, unless the stream closes before. Returns the deadline.
  BootTime SetTimeout(Duration timeout);

  bool can_send() const { return phase_ != Phase::kDetached; }
  // The first field must be :status. `last` ends the response.
  void SendHead(std::span<const FieldView> fields, bool last);
  void SendData(std::string&& data);
  void SendTrailers(Trailers&& trailers);
  // While this is true, the observer should send nothing until OnPieceSent.
  bool is_congested() const { return awaits_drain_; }
  // Leads to OnClosed now. The client has only a moment to read what has been sent.
  void Detach();

 private:
  friend class Http2Session;

  enum class Phase : std::uint8_t {
    kHead,      // The handler has not seen the stream yet.
    kBody,      // The body of an exchange is arriving.
    kServing,   // The handler has the exchange.
    kDuplex,    // The handler has the duplex stream.
    kDetached,  // The handler is done with it.
  };

  // The session calls these from inside nghttp2, so they leave the handler alone until Dispatch.
  void OnField(std::string_view name, std::string_view value);
  void OnFrameEnd(bool is_headers, bool ends_input);
  void OnData(std::string_view data);
  // Fills a DATA frame, as nghttp2's read callback does.
  std::ptrdiff_t TakeOutput(std::span<std::uint8_t> space, std::uint32_t& flags);
  void OnOutputEnded();
  void OnClosed();
  // Tells the handler or the observer what has happened since the last call.
  void Dispatch();
  void OnTimeout();

  void OfferToHandler();
  void ReadBody();
  void Serve();
  void Reject(int status, const Error& error);
  void SendResponse(HttpResponse&& response, Framing framing);
  void Reset(std::uint32_t code);
  // Resets the stream if its input does not fit beside that of the others.
  void LimitInput();
  // These keep the session's totals up to date.
  void CountInput();
  void ReleaseOutput();

  Http2Session* session_;  // It is null once the stream is closed.
  const std::int32_t id_;
  const std::shared_ptr<const ClientInfo> client_;
  ExchangeObserver* observer_ = nullptr;
  Phase phase_ = Phase::kHead;
  BootTime deadline_ = BootTime::max();        // Its meaning depends on the phase.
  BootTime input_deadline_ = BootTime::max();  // See SetAwaitsRequest.
  bool is_scheduled_ = false;                  // The session will call Dispatch.
  bool is_duplex_ = false;
  bool is_authenticated_ = false;

  HttpRequest request_;
  Http2Head head_;
  std::size_t consumed_ = 0;        // These bytes at the front of the body have been read.
  std::size_t unacknowledged_ = 0;  // The client has not got these bytes of its window back.
  std::size_t retained_ = 0;
  std::size_t counted_input_ = 0;
  bool has_head_ = false;
  bool has_new_input_ = false;
  bool has_input_ended_ = false;
  bool is_head_request_ = false;

  std::string output_;
  std::size_t sent_ = 0;  // These bytes at the front of the output have been sent.
  Trailers trailers_;
  bool is_output_complete_ = false;  // Nothing follows the output but the trailers.
  bool has_output_ended_ = false;    // The end of the stream has been sent.
  bool awaits_drain_ = false;        // The observer gets OnPieceSent when the output is empty.
};

}  // namespace holdfast::http
