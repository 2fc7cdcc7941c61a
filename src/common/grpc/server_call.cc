#include "common/grpc/server_call.h"

#include <array>
#include <cstdint>
#include <utility>
#include <vector>

#include <fmt/core.h>
#include <google/protobuf/message_lite.h>

#include "common/http/content_coding.h"

namespace holdfast::rpc {
namespace {

constexpr std::array<http::FieldView, 3> kResponseHead = {
    {{":status", "200"},
     {"content-type", "application/grpc"},
     {"grpc-accept-encoding", "identity, deflate, gzip"}}};

}  // namespace

ServerCall::ServerCall(std::shared_ptr<http::Http2Stream> stream, std::size_t max_message_bytes)
    : stream_(std::move(stream)), max_message_bytes_(max_message_bytes) {
  stream_->SetObserver(*this);
  const std::optional<Duration> timeout = ParseTimeout(stream_->request().Field("grpc-timeout"));
  if (stream_->is_head_truncated()) {
    Abort({CallStatus::kResourceExhausted, "the metadata of the call is too long"});
  } else if (timeout == Duration::zero()) {
    ServerCall::OnDeadline();
  } else if (timeout.has_value()) {
    deadline_ = stream_->SetTimeout(*timeout);
  }
}

void ServerCall::OnDeadline() {
  Abort({CallStatus::kDeadlineExceeded, "Deadline Exceeded"});
}

std::optional<std::string_view> ServerCall::Read() {
  if (is_finished()) {
    return std::nullopt;
  }
  const std::string_view input = stream_->input();
  const std::size_t size = input.size() < kMessagePrefixBytes ? 0 : ReadMessageSize(input);
  if (size > max_message_bytes_) {
    Abort({CallStatus::kResourceExhausted,
           fmt::format("the message has {} bytes, the limit is {}", size, max_message_bytes_)});
  } else if (input.size() >= kMessagePrefixBytes + size) {
    stream_->Consume(kMessagePrefixBytes + size);
    const std::string_view message = input.substr(kMessagePrefixBytes, size);
    if (input[0] == 0 || input[0] == 1) {
      return input[0] == 0 ? message : Decompress(message);
    }
    Abort({CallStatus::kInternal, "a message has an invalid compression flag"});
  } else if (stream_->has_input_ended() && !input.empty()) {
    Abort({CallStatus::kInternal, "the request ends in the middle of a message"});
  } else {
    stream_->RequestInput();
  }
  return std::nullopt;
}

std::optional<std::string_view> ServerCall::Decompress(std::string_view message) {
  const auto coding = http::ParseCoding(stream_->request().Field("grpc-encoding"));
  if (!coding.has_value()) {
    Abort({CallStatus::kUnimplemented, "grpc-encoding must be identity, deflate or gzip"});
    return std::nullopt;
  }
  auto plain = coding == http::Coding::kNone
                   ? http::DecompressError::kCorrupt
                   : http::Decompress(message, *coding, max_message_bytes_);
  if (auto* text = std::get_if<std::string>(&plain)) {
    return decompressed_ = std::move(*text);
  }
  if (std::get<http::DecompressError>(plain) == http::DecompressError::kTooLarge) {
    Abort({CallStatus::kResourceExhausted,
           fmt::format("the decompressed message has more than {} bytes", max_message_bytes_)});
  } else {
    Abort({CallStatus::kInternal, "a message is not compressed as grpc-encoding says"});
  }
  return std::nullopt;
}

std::optional<std::string_view> ServerCall::ReadRequest() {
  const std::optional<std::string_view> request = has_request_ ? std::nullopt : Read();
  if (request.has_value()) {
    has_request_ = true;
    stream_->Retain(request->size());  // A call keeps its request, which may have been compressed.
  } else if (!has_request_ && is_input_over()) {
    Abort({CallStatus::kInternal, "the call has no request message"});
  }
  stream_->SetAwaitsRequest(!has_request_ && !is_finished());
  if (is_finished()) {
    std::string().swap(decompressed_);
    return std::nullopt;
  }
  return request;
}

bool ServerCall::Read(google::protobuf::MessageLite& message) {
  return Parse(Read(), message);
}

bool ServerCall::ReadRequest(google::protobuf::MessageLite& message) {
  return Parse(ReadRequest(), message);
}

bool ServerCall::Parse(std::optional<std::string_view> bytes,
                       google::protobuf::MessageLite& message) {
  if (!bytes.has_value()) {
    return false;
  }
  const bool is_parsed = message.ParseFromArray(bytes->data(), static_cast<int>(bytes->size()));
  std::string().swap(decompressed_);
  if (!is_parsed) {
    Abort(
        {CallStatus::kInternal, fmt::format("the message is no valid {}", message.GetTypeName())});
  }
  return is_parsed;
}

void ServerCall::Write(std::string_view message) {
  std::string buffer = MakeMessageBuffer(message.size());
  message.copy(buffer.data() + kMessagePrefixBytes, message.size());
  Send(std::move(buffer));
}

void ServerCall::Write(const google::protobuf::MessageLite& message) {
  std::string buffer = MakeMessageBuffer(message.ByteSizeLong());
  std::ignore = message.SerializeWithCachedSizesToArray(
      reinterpret_cast<std::uint8_t*>(buffer.data() + kMessagePrefixBytes));
  Send(std::move(buffer));
}

void ServerCall::Send(std::string&& buffer) {
  if (is_finished()) {
    return;
  }
  if (!std::exchange(has_sent_head_, true)) {
    stream_->SendHead(kResponseHead, /*last=*/false);
  }
  stream_->SendData(std::move(buffer));
}

void ServerCall::Finish(const CallStatus& status, http::Trailers&& trailers) {
  if (std::exchange(is_finished_, true)) {
    return;
  }
  AppendStatus(status, trailers);
  if (has_sent_head_) {
    return stream_->SendTrailers(std::move(trailers));
  }
  // A client retries a call by itself only if its status comes in the first block of fields.
  std::vector<http::FieldView> fields(kResponseHead.begin(), kResponseHead.end());
  fields.insert(fields.end(), trailers.begin(), trailers.end());
  stream_->SendHead(fields, /*last=*/true);
}

void ServerCall::Abort(const CallStatus& status) {
  Finish(status);
  stream_->Detach();
}

}  // namespace holdfast::rpc
