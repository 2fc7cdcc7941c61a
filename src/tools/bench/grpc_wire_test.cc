#include "tools/bench/grpc_wire.h"

#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace holdfast::bench {
namespace {

constexpr char kData = 0;
constexpr char kHeaders = 1;
constexpr char kReset = 3;
constexpr char kSettings = 4;
constexpr char kPing = 6;
constexpr char kGoAway = 7;
constexpr char kWindowUpdate = 8;

std::string BigEndian(std::size_t number) {
  return {static_cast<char>(number >> 24U), static_cast<char>(number >> 16U),
          static_cast<char>(number >> 8U), static_cast<char>(number)};
}

std::string Http2Frame(char type, char flags, std::size_t stream, const std::string& payload) {
  return BigEndian(payload.size()).substr(1) + type + flags + BigEndian(stream) + payload;
}

std::string Prefixed(const std::string& message) {
  return '\0' + BigEndian(message.size()) + message;
}

std::string WindowSetting(std::size_t bytes) {
  return Http2Frame(kSettings, 0, 0, BigEndian(4).substr(2) + BigEndian(bytes));
}

std::string WindowUpdate(std::size_t stream, std::size_t bytes) {
  return Http2Frame(kWindowUpdate, 0, stream, BigEndian(bytes));
}

// A client that has sent its opening.
struct WireClient {
  Status Feed(const std::string& bytes) {
    in += bytes;
    std::string_view rest = in;
    Status status = wire.Receive(rest, out);
    in.erase(0, in.size() - rest.size());
    while (const std::optional<std::string_view> message = wire.TakeMessage()) {
      messages.emplace_back(*message);
    }
    return status;
  }

  // Returns what the client sends after it has received these bytes.
  std::string ReplyTo(const std::string& bytes) {
    out.clear();
    EXPECT_TRUE(Feed(bytes).ok());
    return out;
  }

  std::string opening = {};
  GrpcWire wire{"host:1", "/" + std::string(299, 'p'), opening};
  std::string in = {};
  std::string out = {};
  std::vector<std::string> messages = {};
};

TEST(GrpcWire, OpensWithItsWindowsAndLiteralHeaders) {
  const WireClient client;
  EXPECT_TRUE(client.opening.starts_with("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" +
                                         WindowSetting(GrpcWire::kReceiveWindow) +
                                         WindowUpdate(0, GrpcWire::kReceiveWindow - 65'535)));
  // The length of 300 is 127 + 45 + 128.
  EXPECT_NE(client.opening.find("\x05:path\x7f\xad\x01/ppp"), std::string::npos);
}

TEST(GrpcWire, ReadsMessagesHoweverTheyAreSplit) {
  const std::string data = Prefixed("first") + Prefixed("") + Prefixed("third");
  const std::string bytes = Http2Frame(kHeaders, 4, 1, "\x88") +
                            Http2Frame(kData, 0, 1, data.substr(0, 3)) +
                            Http2Frame(99, 0, 0, "an unknown type") +
                            Http2Frame(kData, 8, 1, "\2" + data.substr(3, 14) + "..") +
                            Http2Frame(kData, 0, 1, data.substr(17));
  for (std::size_t piece = 1; piece <= bytes.size(); ++piece) {
    WireClient client;
    for (std::size_t at = 0; at < bytes.size(); at += piece) {
      ASSERT_EQ(client.ReplyTo(bytes.substr(at, piece)), "");
    }
    EXPECT_EQ(client.messages, (std::vector<std::string>{"first", "", "third"})) << piece;
  }
}

TEST(GrpcWire, AcknowledgesSettingsAndPingsButNotAcknowledgements) {
  WireClient client;
  const std::string settings_ack = Http2Frame(kSettings, 1, 0, "");
  const std::string ping_ack = Http2Frame(kPing, 1, 0, "12345678");
  EXPECT_EQ(client.ReplyTo(WindowSetting(100) + Http2Frame(kPing, 0, 0, "12345678")),
            settings_ack + ping_ack);
  EXPECT_EQ(client.ReplyTo(settings_ack + ping_ack), "");
}

TEST(GrpcWire, WaitsForTheWindowOfTheStream) {
  WireClient client;
  client.ReplyTo(WindowSetting(8));
  const std::string data = Prefixed("0123456789");
  std::string out;
  client.wire.Send("0123456789", out);
  EXPECT_EQ(out, Http2Frame(kData, 0, 1, data.substr(0, 8)));
  EXPECT_TRUE(client.wire.blocked());
  EXPECT_EQ(client.ReplyTo(WindowUpdate(0, 100)), "");
  client.ReplyTo(WindowSetting(5));  // The window is now -3.
  EXPECT_EQ(client.ReplyTo(WindowUpdate(1, 3)), "");
  EXPECT_EQ(client.ReplyTo(WindowUpdate(1, 100)), Http2Frame(kData, 0, 1, data.substr(8)));
  EXPECT_FALSE(client.wire.blocked());
}

TEST(GrpcWire, SplitsALongMessageAndWaitsForTheWindowOfTheConnection) {
  WireClient client;
  client.ReplyTo(WindowSetting(1'000'000));
  std::string out;
  client.wire.Send(std::string(65'535, 'x'), out);
  EXPECT_EQ(out.size(), 65'535U + 4 * 9) << "four frames of at most 16,384 bytes";
  EXPECT_EQ(client.ReplyTo(WindowUpdate(1, 100)), "");
  EXPECT_EQ(client.ReplyTo(WindowUpdate(0, 100)), Http2Frame(kData, 0, 1, "xxxxx"));
}

TEST(GrpcWire, GrantsMoreWhenHalfOfItsWindowIsUsed) {
  WireClient client;
  const std::string frame = Http2Frame(kData, 0, 1, Prefixed(std::string(16'384 - 5, 'x')));
  constexpr std::size_t kHalf = GrpcWire::kReceiveWindow / 2;
  for (std::size_t used = 16'384; used < kHalf; used += 16'384) {
    ASSERT_EQ(client.ReplyTo(frame), "");
  }
  EXPECT_EQ(client.ReplyTo(frame), WindowUpdate(0, kHalf) + WindowUpdate(1, kHalf));
  EXPECT_EQ(client.ReplyTo(frame), "");
}

TEST(GrpcWire, DeliversWhatCameBeforeTheEndOfTheCall) {
  for (const std::string& end :
       {Http2Frame(kHeaders, 5, 1, ""), Http2Frame(kData, 1, 1, ""),
        Http2Frame(kReset, 0, 1, BigEndian(8)), Http2Frame(kGoAway, 0, 0, std::string(8, 0))}) {
    WireClient client;
    const Status status = client.Feed(Http2Frame(kData, 0, 1, Prefixed("last")) + end);
    ASSERT_FALSE(status.ok());
    EXPECT_EQ(status.error().code, ErrorCode::kUnavailable);
    EXPECT_EQ(client.messages, std::vector<std::string>{"last"});
  }
}

TEST(GrpcWire, RejectsMalformedFrames) {
  for (const std::string& bytes :
       {std::string("HTTP/1.1 400 Bad Request\r\n"), Http2Frame(kData, 8, 1, ""),
        Http2Frame(kData, 8, 1, "\3.."), Http2Frame(kSettings, 0, 0, "12345"),
        Http2Frame(kWindowUpdate, 0, 0, "123")}) {
    const Status status = WireClient().Feed(bytes);
    ASSERT_FALSE(status.ok());
    EXPECT_EQ(status.error().code, ErrorCode::kInternal);
  }
}

}  // namespace
}  // namespace holdfast::bench
