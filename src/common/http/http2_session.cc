#include "common/http/http2_session.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include <absl/container/inlined_vector.h>
#include <dlfcn.h>
#include <nghttp2/nghttp2.h>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/log_throttle.h"

namespace holdfast::http {
namespace {

// A client may send this far ahead of the handler. The connection's window is given back on
// arrival, so that a stream which is not being read cannot block the others.
constexpr std::int32_t kStreamWindowBytes = 1 << 20;
constexpr std::int32_t kConnectionWindowBytes = 16 << 20;
// One write has about this size at most, so that other connections get their turn.
constexpr std::size_t kWriteBytes = std::size_t{64} << 10U;
// An idle connection keeps no larger buffer for its output.
constexpr std::size_t kKeptOutputBytes = std::size_t{4} << 10U;
// This holds the fields that every response repeats. A larger table would fill with old dates.
constexpr std::size_t kResponseTableBytes = 512;
// These estimate memory beside the bytes of messages, with that of nghttp2 and of the handler.
constexpr std::size_t kSessionBytes = std::size_t{28} << 10U;
constexpr std::size_t kStreamBytes = std::size_t{4} << 10U;
constexpr std::size_t kQueuedFrameBytes = 512;
// Requests that cross the first GOAWAY of a drain are still accepted for this long.
constexpr Duration kGoawayNoticeTime = Seconds(1);
constexpr std::uint32_t kUnlimited = std::numeric_limits<std::uint32_t>::max();

std::string_view TextOf(const std::uint8_t* bytes, std::size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

// nghttp2 does not modify these bytes, but its structures do not declare them const.
std::uint8_t* BytesOf(std::string_view text) {
  return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
}

bool IsPartOfMessage(const nghttp2_frame& frame) {
  return frame.hd.type == NGHTTP2_HEADERS || frame.hd.type == NGHTTP2_DATA;
}

bool EndsMessage(const nghttp2_frame& frame) {
  return IsPartOfMessage(frame) && (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
}

// Lifts limits that newer versions of nghttp2 have, because FindViolation decides instead. The
// library may be newer than the headers that this was built with, so it is asked at run time.
void LiftNewerLimits(nghttp2_option* option) {
  // This limit of 1.67 would drop a client that goes on sending on streams that we have refused.
  static const auto set_glitch_rate =
      reinterpret_cast<void (*)(nghttp2_option*, std::uint64_t, std::uint64_t)>(
          dlsym(RTLD_DEFAULT, "nghttp2_option_set_glitch_rate_limit"));
  // This limit of 1.71 would drop a client with more than 5,000 responses that wait to be sent.
  static const auto set_queue_size = reinterpret_cast<void (*)(nghttp2_option*, std::size_t)>(
      dlsym(RTLD_DEFAULT, "nghttp2_option_set_max_outbound_queue_size"));
  if (set_glitch_rate != nullptr) {
    set_glitch_rate(option, kUnlimited, kUnlimited);
  }
  if (set_queue_size != nullptr) {
    set_queue_size(option, kUnlimited);
  }
}

}  // namespace

struct Http2Session::Callbacks {
  static Http2Session& SelfOf(void* self) { return *static_cast<Http2Session*>(self); }

  static Http2Stream* FindStream(nghttp2_session* session, std::int32_t id) {
    return static_cast<Http2Stream*>(nghttp2_session_get_stream_user_data(session, id));
  }

  static int OnBeginFrame(nghttp2_session* /*session*/, const nghttp2_frame_hd* frame, void* self) {
    if (frame->type != NGHTTP2_DATA || frame->length == 0) {
      SelfOf(self).budget_.RecordFrame();
    }
    return 0;
  }

  static int OnBeginHeaders(nghttp2_session* session, const nghttp2_frame* frame, void* self) {
    // nghttp2 accepts streams until GOAWAY has left, although that declares them unprocessed.
    if (frame->headers.cat == NGHTTP2_HCAT_REQUEST && !SelfOf(self).has_submitted_goaway_) {
      const std::int32_t id = frame->hd.stream_id;
      auto stream = std::make_shared<Http2Stream>(SelfOf(self), id);
      nghttp2_session_set_stream_user_data(session, id, stream.get());
      SelfOf(self).streams_.emplace(id, std::move(stream));
    }
    return 0;
  }

  static int OnField(nghttp2_session* session, const nghttp2_frame* frame, nghttp2_rcbuf* name,
                     nghttp2_rcbuf* value, std::uint8_t /*flags*/, void* /*self*/) {
    if (Http2Stream* stream = FindStream(session, frame->hd.stream_id)) {
      const nghttp2_vec name_bytes = nghttp2_rcbuf_get_buf(name);
      const nghttp2_vec value_bytes = nghttp2_rcbuf_get_buf(value);
      stream->OnField(TextOf(name_bytes.base, name_bytes.len),
                      TextOf(value_bytes.base, value_bytes.len));
    }
    return 0;
  }

  static int OnData(nghttp2_session* session, std::uint8_t /*flags*/, std::int32_t id,
                    const std::uint8_t* data, std::size_t size, void* /*self*/) {
    nghttp2_session_consume_connection(session, size);
    if (Http2Stream* stream = FindStream(session, id)) {
      stream->OnData(TextOf(data, size));
    }
    return 0;
  }

  static int OnFrameReceived(nghttp2_session* session, const nghttp2_frame* frame, void* self) {
    if (frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK) == 0) {
      SelfOf(self).budget_.RecordPing(SelfOf(self).Now());
    } else if (Http2Stream* stream = FindStream(session, frame->hd.stream_id);
               stream != nullptr && IsPartOfMessage(*frame)) {
      stream->OnFrameEnd(frame->hd.type == NGHTTP2_HEADERS, EndsMessage(*frame));
    }
    return 0;
  }

  static int OnFrameSent(nghttp2_session* session, const nghttp2_frame* frame, void* self) {
    if (IsPartOfMessage(*frame)) {
      SelfOf(self).budget_.RecordResponseFrame(frame->hd.length);
    }
    if (Http2Stream* stream = FindStream(session, frame->hd.stream_id);
        stream != nullptr && EndsMessage(*frame)) {
      stream->OnOutputEnded();
      SelfOf(self).connection_.EndReservation();
    }
    return 0;
  }

  // Without a reset, the client would wait forever for fields that are too large to be sent.
  static int OnFrameNotSent(nghttp2_session* session, const nghttp2_frame* frame, int error,
                            void* /*self*/) {
    if (Http2Stream* stream = FindStream(session, frame->hd.stream_id);
        stream != nullptr && error == NGHTTP2_ERR_FRAME_SIZE_ERROR) {
      stream->Reset(NGHTTP2_INTERNAL_ERROR);
    }
    return 0;
  }

  static int OnStreamClosed(nghttp2_session* /*session*/, std::int32_t id, std::uint32_t /*code*/,
                            void* self) {
    if (const auto entry = SelfOf(self).streams_.extract(id)) {
      entry.mapped()->OnClosed();
      SelfOf(self).budget_.RecordClosedStream();
    }
    return 0;
  }

  // NOLINTNEXTLINE(readability-function-size): nghttp2 defines the parameters.
  static ssize_t ReadOutput(nghttp2_session* /*session*/, std::int32_t /*id*/, std::uint8_t* space,
                            std::size_t size, std::uint32_t* flags, nghttp2_data_source* source,
                            void* /*self*/) {
    return static_cast<Http2Stream*>(source->ptr)->TakeOutput({space, size}, *flags);
  }

  static nghttp2_session* CreateSession(Http2Session& self) {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_option* option = nullptr;
    HF_CHECK(nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&option) == 0,
             "memory for the options of an HTTP/2 session");
    nghttp2_session_callbacks_set_on_begin_frame_callback(callbacks, OnBeginFrame);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, OnBeginHeaders);
    nghttp2_session_callbacks_set_on_header_callback2(callbacks, OnField);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, OnData);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, OnFrameReceived);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, OnFrameSent);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(callbacks, OnFrameNotSent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, OnStreamClosed);
    nghttp2_option_set_no_auto_window_update(option, 1);
    nghttp2_option_set_no_closed_streams(option, 1);
    nghttp2_option_set_max_deflate_dynamic_table_size(option, kResponseTableBytes);
    nghttp2_option_set_no_http_messaging(option, 1);  // Http2Head validates the fields.
    // FrameBudget limits resets. nghttp2's default would drop a client that cancels 1,000 waiters.
    nghttp2_option_set_stream_reset_rate_limit(option, kUnlimited, kUnlimited);
    LiftNewerLimits(option);
    nghttp2_session* session = nullptr;
    HF_CHECK(nghttp2_session_server_new2(&session, callbacks, &self, option) == 0,
             "memory for an HTTP/2 session");
    nghttp2_option_del(option);
    nghttp2_session_callbacks_del(callbacks);
    return session;
  }
};

Http2Session::Http2Session(Connection& connection)
    : connection_(connection),
      session_(Callbacks::CreateSession(*this)),
      budget_(options().max_streams, Now()),
      keepalive_(options().keepalive_time, options().keepalive_timeout),
      last_active_(Now()) {
  const std::size_t head_bytes = std::max(options().max_head_bytes, Http2Head::kKeptBytesMin);
  const std::array<nghttp2_settings_entry, 3> settings = {
      {{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, static_cast<std::uint32_t>(options().max_streams)},
       {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, static_cast<std::uint32_t>(head_bytes)},
       {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kStreamWindowBytes}}};
  nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings.data(), settings.size());
  nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kConnectionWindowBytes);
}

Http2Session::~Http2Session() {
  nghttp2_session_del(session_);
}

void Http2Session::OnInput() {
  const std::string_view input = connection_.input();
  if (has_ended_ || nghttp2_session_mem_recv(ForOutput(), BytesOf(input), input.size()) < 0) {
    has_ended_ = true;
    return connection_.Close();
  }
  connection_.Consume(input.size());
  keepalive_.RecordInput();
  if (const char* why = FindViolation()) {
    if (static log::Throttle throttle; throttle.Allow()) {
      log::Warning("closed an HTTP/2 connection address={} reason={}",
                   connection_.client()->address, why);
    }
    End(NGHTTP2_ENHANCE_YOUR_CALM, why);
    return connection_.Linger();
  }
  Dispatch();
  connection_.Read();
}

const char* Http2Session::FindViolation() const {
  if (budget_.has_too_many_pings()) {
    return "too_many_pings";  // gRPC clients know this text, and then ping less often.
  }
  // A local process may cancel calls at any rate, because it would lose its locks with the close.
  if (budget_.is_spent() && !connection_.client()->is_adopted) {
    return "too_many_frames";
  }
  // A stream that has been reset keeps its memory until the reset can be sent.
  const std::size_t input_max = 2 * kBufferedInputMax + options().max_streams * kSmallBufferBytes;
  const std::size_t unsent_frames = nghttp2_session_get_outbound_queue_size(session_);
  return unsent_frames > budget_.capacity() || buffers_.input > input_max ? "too_much_unread"
                                                                          : nullptr;
}

// A buffer that has grown may have twice its size.
std::size_t Http2Session::MemoryBytes() const {
  const std::size_t frames = has_ended_ ? 0 : nghttp2_session_get_outbound_queue_size(session_);
  return kSessionBytes + streams_.size() * kStreamBytes + frames * kQueuedFrameBytes +
         2 * buffers_.input + buffers_.output + output_.capacity();
}

void Http2Session::OnReadFailed(bool /*is_end_of_input*/) {
  has_ended_ = true;
  connection_.Close();
}

nghttp2_session* Http2Session::ForOutput() {
  connection_.FlushLater();
  return session_;
}

void Http2Session::SubmitFields(Http2Stream& stream, FieldsKind kind,
                                std::span<const FieldView> fields) {
  absl::InlinedVector<nghttp2_nv, 12> list;  // nghttp2 copies it, with the names in lower case.
  for (const auto& [name, value] : fields) {
    list.push_back({BytesOf(name), BytesOf(value), name.size(), value.size(), 0});
  }
  const nghttp2_data_provider body{{.ptr = &stream}, Callbacks::ReadOutput};
  if (kind == FieldsKind::kInterim) {
    nghttp2_submit_headers(ForOutput(), 0, stream.id_, nullptr, list.data(), list.size(), nullptr);
  } else if (kind == FieldsKind::kTrailers) {
    nghttp2_submit_trailer(ForOutput(), stream.id_, list.data(), list.size());
  } else {
    nghttp2_submit_response(ForOutput(), stream.id_, list.data(), list.size(),
                            kind == FieldsKind::kHead ? &body : nullptr);
  }
}

void Http2Session::Schedule(Http2Stream& stream) {
  if (!std::exchange(stream.is_scheduled_, true)) {
    scheduled_.push_back(stream.shared_from_this());
    connection_.FlushLater();
  }
}

void Http2Session::Dispatch() {
  for (const std::shared_ptr<Http2Stream>& stream : std::exchange(scheduled_, {})) {
    stream->is_scheduled_ = false;
    stream->Dispatch();
  }
}

void Http2Session::RecordRequest(bool is_duplex) {
  use_ = std::max(use_, is_duplex ? Use::kDuplex : Use::kExchanges);
  if (use_ == Use::kExchanges) {
    last_active_ = Now();
  }
}

void Http2Session::Flush() {
  bool may_have_more = false;
  if (!is_writing_) {
    output_.clear();
    for (ssize_t size = 1; !has_ended_ && size > 0 && output_.size() < kWriteBytes;) {
      const std::uint8_t* frame = nullptr;
      size = nghttp2_session_mem_send(session_, &frame);
      has_ended_ = size < 0;
      output_.append(TextOf(frame, static_cast<std::size_t>(std::max<ssize_t>(size, 0))));
    }
    may_have_more = output_.size() >= kWriteBytes;
    is_writing_ = !output_.empty() && !connection_.transport().Write(output_, {}, connection_);
  }
  const bool has_work = !scheduled_.empty() || (!is_writing_ && (may_have_more || IsFinished()));
  if (has_work && !std::exchange(will_resume_, true)) {
    connection_.transport().ResumeLater(connection_.shared_from_this());
  }
}

bool Http2Session::IsFinished() const {
  return has_ended_ ||
         (nghttp2_session_want_read(session_) == 0 && nghttp2_session_want_write(session_) == 0);
}

void Http2Session::OnWritten() {
  is_writing_ = false;
  Flush();
}

void Http2Session::OnResumed() {
  will_resume_ = false;
  Dispatch();
  Flush();
  if (!is_writing_ && IsFinished()) {
    End(NGHTTP2_NO_ERROR);
    connection_.Linger();
  }
}

BootTime Http2Session::CheckStreamsAfter(Duration delay) {
  const BootTime time = Now() + delay;
  next_stream_check_ = std::min(next_stream_check_, time);
  return time;
}

void Http2Session::CheckStreams(BootTime now) {
  next_stream_check_ = BootTime::max();
  std::vector<std::shared_ptr<Http2Stream>> late;
  for (const auto& [id, stream] : streams_) {
    const BootTime deadline = std::min(stream->deadline_, stream->input_deadline_);
    if (deadline <= now) {
      late.push_back(stream);
    } else {
      next_stream_check_ = std::min(next_stream_check_, deadline);
    }
  }
  for (const std::shared_ptr<Http2Stream>& stream : late) {
    stream->OnTimeout();
  }
}

void Http2Session::CheckTimeouts(BootTime now) {
  budget_.Refill(now);
  if (!is_writing_ && output_.capacity() > kKeptOutputBytes) {
    std::string().swap(output_);
  }
  if (now >= next_stream_check_) {
    CheckStreams(now);
  }
  if (now >= refuse_streams_at_.value_or(BootTime::max())) {
    SubmitGoaway(NGHTTP2_NO_ERROR);
  }
  if (closes_when_idle_ && streams_.empty() && connection_.has_timeouts()) {
    connection_.Close();
  } else if (use_ == Use::kExchanges) {
    if (!streams_.empty()) {
      last_active_ = now;
    } else if (connection_.IsIdleTooLong(now - last_active_)) {
      connection_.Close();
    }
  } else if (const Keepalive::Action action =
                 keepalive_.Advance(connection_.server().check_interval);
             action == Keepalive::Action::kPing) {
    nghttp2_submit_ping(ForOutput(), NGHTTP2_FLAG_NONE, nullptr);
  } else if (action == Keepalive::Action::kClose) {
    connection_.Close();
  }
}

// At an agent, a request that crosses GOAWAY could take a lock, which the close would then release.
void Http2Session::Drain() {
  if (connection_.client()->is_adopted) {
    closes_when_idle_ = true;
  } else if (!refuse_streams_at_.has_value()) {
    refuse_streams_at_ = Now() + kGoawayNoticeTime;
    nghttp2_submit_shutdown_notice(ForOutput());
  }
}

void Http2Session::Stop() {
  streams_.empty() && !is_writing_ ? connection_.Close() : SubmitGoaway(NGHTTP2_NO_ERROR);
}

void Http2Session::SubmitGoaway(std::uint32_t code, std::string_view reason) {
  if (!std::exchange(has_submitted_goaway_, true)) {
    nghttp2_submit_goaway(ForOutput(), NGHTTP2_FLAG_NONE,
                          nghttp2_session_get_last_proc_stream_id(session_), code, BytesOf(reason),
                          reason.size());
  }
}

void Http2Session::OnClosed() {
  End(NGHTTP2_NO_ERROR);
}

void Http2Session::End(std::uint32_t code, std::string_view reason) {
  if (!has_ended_) {
    SubmitGoaway(code, reason);
    Flush();
    has_ended_ = true;
  }
  for (const auto& [id, stream] : std::exchange(streams_, {})) {
    stream->OnClosed();
  }
  HF_CHECK(buffers_.input == 0 && buffers_.output == 0, "closed streams have left the totals");
  Dispatch();
}

}  // namespace holdfast::http
