#include "tools/bench/grpc_wire.h"

#include <algorithm>

#include "common/base/errors.h"

namespace holdfast::bench {
namespace {

// The numbers are those of RFC 9113.
enum class FrameType : std::uint8_t {
  kData = 0,
  kHeaders = 1,
  kResetStream = 3,
  kSettings = 4,
  kPing = 6,
  kGoAway = 7,
  kWindowUpdate = 8,
};
constexpr std::uint32_t kEndStreamFlag = 1;
constexpr std::uint32_t kAckFlag = 1;
constexpr std::uint32_t kEndHeadersFlag = 4;
constexpr std::uint32_t kPaddedFlag = 8;
constexpr std::uint32_t kInitialWindowSetting = 4;
constexpr std::uint32_t kWithoutReservedBit = 0x7fff'ffff;
constexpr std::size_t kFrameHeaderBytes = 9;
constexpr std::size_t kSettingBytes = 6;
constexpr std::int64_t kFramePayloadMax = 16'384;  // Every server accepts this size.

constexpr std::uint32_t kWholeConnection = 0;
constexpr std::uint32_t kCallStream = 1;
constexpr std::size_t kMessagePrefixBytes = 5;  // A flag for compression, and the length.

void AppendNumber(std::size_t number, unsigned bytes, std::string& out) {
  while (bytes-- > 0) {
    out.push_back(static_cast<char>(number >> (8 * bytes)));
  }
}

std::uint32_t ReadNumber(std::string_view bytes) {
  std::uint32_t number = 0;
  for (const char byte : bytes) {
    number = number << 8U | static_cast<std::uint8_t>(byte);
  }
  return number;
}

void AppendFrame(FrameType type, std::uint32_t flags, std::uint32_t stream,
                 std::string_view payload, std::string& out) {
  AppendNumber(payload.size(), 3, out);
  AppendNumber(static_cast<std::size_t>(type), 1, out);
  AppendNumber(flags, 1, out);
  AppendNumber(stream, 4, out);
  out.append(payload);
}

void AppendWindowUpdate(std::uint32_t stream, std::size_t bytes, std::string& out) {
  std::string payload;
  AppendNumber(bytes, 4, payload);
  AppendFrame(FrameType::kWindowUpdate, 0, stream, payload, out);
}

// Appends a string of HPACK without Huffman coding. Its length is an integer with a 7-bit prefix.
void AppendHpackString(std::string_view text, std::string& out) {
  std::size_t length = text.size();
  if (length >= 127) {
    out.push_back(127);
    for (length -= 127; length >= 128; length /= 128) {
      out.push_back(static_cast<char>(length % 128 + 128));
    }
  }
  out.push_back(static_cast<char>(length));
  out.append(text);
}

void AppendHpackField(std::string_view name, std::string_view value, std::string& out) {
  out.push_back(0);  // A literal field with a new name, which is not indexed.
  AppendHpackString(name, out);
  AppendHpackString(value, out);
}

Error MalformedFrame() {
  return InternalError("the server sent a malformed HTTP/2 frame");
}

Error CallEnded() {
  return UnavailableError("the server ended the stream");
}

}  // namespace

struct GrpcWire::Frame {
  FrameType type;
  std::uint32_t flags;
  std::uint32_t stream;
  std::string_view payload;
};

GrpcWire::GrpcWire(std::string_view authority, std::string_view path, std::string& out) {
  out.append("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  std::string settings;
  AppendNumber(kInitialWindowSetting, 2, settings);
  AppendNumber(kReceiveWindow, 4, settings);
  AppendFrame(FrameType::kSettings, 0, kWholeConnection, settings, out);
  AppendWindowUpdate(kWholeConnection, kReceiveWindow - kDefaultWindow, out);
  std::string fields;
  AppendHpackField(":method", "POST", fields);
  AppendHpackField(":scheme", "http", fields);
  AppendHpackField(":path", path, fields);
  AppendHpackField(":authority", authority, fields);
  AppendHpackField("content-type", "application/grpc", fields);
  AppendHpackField("te", "trailers", fields);
  AppendFrame(FrameType::kHeaders, kEndHeadersFlag, kCallStream, fields, out);
}

void GrpcWire::Send(std::string_view message, std::string& out) {
  unsent_.push_back(0);
  AppendNumber(message.size(), 4, unsent_);
  unsent_.append(message);
  SendData(out);
}

void GrpcWire::SendData(std::string& out) {
  std::string_view rest = unsent_;
  while (!rest.empty() && connection_window_ > 0 && stream_window_ > 0) {
    const std::int64_t size = std::min({static_cast<std::int64_t>(rest.size()), connection_window_,
                                        stream_window_, kFramePayloadMax});
    const std::string_view payload = rest.substr(0, static_cast<std::size_t>(size));
    AppendFrame(FrameType::kData, 0, kCallStream, payload, out);
    rest.remove_prefix(payload.size());
    connection_window_ -= size;
    stream_window_ -= size;
  }
  unsent_.erase(0, unsent_.size() - rest.size());
}

Status GrpcWire::Receive(std::string_view& in, std::string& out) {
  received_.erase(0, taken_);
  taken_ = 0;
  while (in.size() >= kFrameHeaderBytes) {
    const std::size_t length = ReadNumber(in.substr(0, 3));
    if (length > kFramePayloadMax) {
      return MalformedFrame();
    }
    if (in.size() < kFrameHeaderBytes + length) {
      break;
    }
    const Frame frame{.type = static_cast<FrameType>(in[3]),
                      .flags = ReadNumber(in.substr(4, 1)),
                      .stream = ReadNumber(in.substr(5, 4)) & kWithoutReservedBit,
                      .payload = in.substr(kFrameHeaderBytes, length)};
    in.remove_prefix(kFrameHeaderBytes + length);
    if (Status handled = HandleFrame(frame, out); !handled.ok()) {
      return handled;
    }
  }
  SendData(out);
  return {};
}

Status GrpcWire::HandleFrame(const Frame& frame, std::string& out) {
  switch (frame.type) {
    case FrameType::kData:
      return HandleData(frame, out);
    case FrameType::kHeaders:
      return (frame.flags & kEndStreamFlag) != 0 ? CallEnded() : Status();
    case FrameType::kResetStream:
    case FrameType::kGoAway:
      return CallEnded();
    case FrameType::kSettings:
      return HandleSettings(frame, out);
    case FrameType::kPing:
      if ((frame.flags & kAckFlag) == 0) {
        AppendFrame(FrameType::kPing, kAckFlag, kWholeConnection, frame.payload, out);
      }
      return {};
    case FrameType::kWindowUpdate:
      if (frame.payload.size() != 4) {
        return MalformedFrame();
      }
      (frame.stream == kWholeConnection ? connection_window_ : stream_window_) +=
          ReadNumber(frame.payload) & kWithoutReservedBit;
      return {};
  }
  return {};  // Frames of other types are ignored.
}

Status GrpcWire::HandleData(const Frame& frame, std::string& out) {
  std::string_view data = frame.payload;
  if ((frame.flags & kPaddedFlag) != 0) {
    const std::size_t padding = ReadNumber(data.substr(0, 1));
    if (padding >= data.size()) {
      return MalformedFrame();
    }
    data = data.substr(1, data.size() - 1 - padding);
  }
  received_.append(data);
  used_receive_window_ += static_cast<std::uint32_t>(frame.payload.size());
  if (used_receive_window_ >= kReceiveWindow / 2) {
    AppendWindowUpdate(kWholeConnection, used_receive_window_, out);
    AppendWindowUpdate(kCallStream, used_receive_window_, out);
    used_receive_window_ = 0;
  }
  return (frame.flags & kEndStreamFlag) != 0 ? CallEnded() : Status();
}

Status GrpcWire::HandleSettings(const Frame& frame, std::string& out) {
  if ((frame.flags & kAckFlag) != 0) {
    return {};
  }
  if (frame.payload.size() % kSettingBytes != 0) {
    return MalformedFrame();
  }
  for (std::size_t at = 0; at < frame.payload.size(); at += kSettingBytes) {
    if (ReadNumber(frame.payload.substr(at, 2)) == kInitialWindowSetting) {
      const std::int64_t window = ReadNumber(frame.payload.substr(at + 2, 4));
      stream_window_ += window - initial_window_;
      initial_window_ = window;
    }
  }
  AppendFrame(FrameType::kSettings, kAckFlag, kWholeConnection, {}, out);
  return {};
}

// The client offers no compression, so the first byte of the prefix is always 0.
std::optional<std::string_view> GrpcWire::TakeMessage() {
  const std::string_view rest = std::string_view(received_).substr(taken_);
  if (rest.size() < kMessagePrefixBytes) {
    return std::nullopt;
  }
  const std::size_t length = ReadNumber(rest.substr(1, 4));
  if (rest.size() < kMessagePrefixBytes + length) {
    return std::nullopt;
  }
  taken_ += kMessagePrefixBytes + length;
  return rest.substr(kMessagePrefixBytes, length);
}

}  // namespace holdfast::bench
