// Tests the limits and timeouts of an HTTP/2 connection, and those of an unauthenticated connection
// in either version, in virtual time. The end-to-end tests grpc_protocol and http2 cover what the
// requests mean.
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nghttp2/nghttp2.h>

#include "common/grpc/testing/memory_server.h"

namespace holdfast::rpc {
namespace {

using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

std::string BigEndian(std::size_t value, int bytes = 4) {
  std::string text;
  while (bytes-- > 0) {
    text += static_cast<char>(value >> (8 * bytes));
  }
  return text;
}

std::string Frame(unsigned type, unsigned flags, std::size_t stream, const std::string& body = "") {
  return BigEndian(body.size(), 3) + BigEndian(type, 1) + BigEndian(flags, 1) + BigEndian(stream) +
         body;
}

std::string Literal(const std::string& name, const std::string& value) {
  return BigEndian(name.size(), 2) + name + BigEndian(value.size(), 1) + value;
}

class Http2Connection : public testing::Test {
 protected:
  static constexpr std::size_t kStreams = 100;

  Http2Connection() { server.Receive(NGHTTP2_CLIENT_MAGIC + Frame(NGHTTP2_SETTINGS, 0, 0)); }

  // Returns the head of a request on a new stream. The path decides whether it is a gRPC call.
  std::string Head(const std::string& path, bool ends = true, const std::string& more = "") {
    stream = std::exchange(next_stream_, next_stream_ + 2);
    return Frame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS | (ends ? 1U : 0U), stream,
                 Literal(":method", "POST") + Literal(":scheme", "http") + Literal(":path", path) +
                     Literal("content-type", "application/grpc") + more);
  }
  std::string Cancel() const {
    return Frame(NGHTTP2_RST_STREAM, 0, stream, BigEndian(NGHTTP2_CANCEL));
  }

  // Returns the bodies of all frames of this type that the server has sent.
  std::vector<std::string> Sent(char type) const {
    std::vector<std::string> bodies;
    for (std::string_view rest = server.sent; !rest.empty();) {
      const std::size_t size = ReadMessageSize(BigEndian(0, 2) + std::string(rest.substr(0, 3)));
      if (rest[3] == type) {
        bodies.emplace_back(rest.substr(9, size));
      }
      rest.remove_prefix(9 + size);
    }
    return bodies;
  }

  void ExpectEndOfFlood(const std::function<std::string()>& next) {
    for (int frames = 0; frames < 3000 && !server.has_ended; ++frames) {
      server.Receive(next());
    }
    EXPECT_TRUE(server.has_ended);
    EXPECT_EQ(server.observers, 0);
  }

  MemoryServer server{
      {.max_streams = kStreams, .keepalive_time = Seconds(10), .keepalive_timeout = Seconds(5)}};
  std::size_t stream = 0;

 private:
  std::size_t next_stream_ = 1;
};

TEST_F(Http2Connection, AFloodOfResetsEndsItAndReachesNoHandler) {
  ExpectEndOfFlood([this] {
    const std::string head = Head("/");
    return head + Cancel();
  });
  EXPECT_EQ(server.requests, 0);
  EXPECT_THAT(Sent(NGHTTP2_GOAWAY), ElementsAre(EndsWith("too_many_frames")));
}

TEST_F(Http2Connection, SoDoesAFloodThatMakesTheServerReset) {
  ExpectEndOfFlood([this] { return Head("not a path"); });
}

TEST_F(Http2Connection, SoDoesAFloodOfSettings) {
  ExpectEndOfFlood([] { return Frame(NGHTTP2_SETTINGS, 0, 0); });
}

TEST_F(Http2Connection, SoDoesAFloodOfEmptyData) {
  server.Receive(Head("/t.T/Echo", /*ends=*/false));
  ExpectEndOfFlood([] { return Frame(NGHTTP2_DATA, 0, 1); });
}

TEST_F(Http2Connection, SoDoesAHeadWithoutEnd) {
  server.Receive(Frame(NGHTTP2_HEADERS, 0, 1));
  ExpectEndOfFlood([] { return Frame(NGHTTP2_CONTINUATION, 0, 1, Literal("a", "b")); });
}

TEST_F(Http2Connection, SoDoResetsThatTheClientDoesNotRead) {
  server.is_readable = false;
  ExpectEndOfFlood([this] {
    server.Pass(Millis(10));
    return Head("not a path");
  });
}

TEST_F(Http2Connection, AClientThatIsServedMayCancelAndPingWithoutEnd) {
  for (int round = 0; round < 3000; ++round) {
    server.Receive(Head("/"));
    server.Receive(Head("/hold"));
    server.Receive(Cancel() + Frame(NGHTTP2_PING, 0, 0, "12345678"));
  }
  EXPECT_EQ(server.requests, 6000);
  EXPECT_THAT(Sent(NGHTTP2_GOAWAY), IsEmpty());
}

TEST_F(Http2Connection, RefusesStreamsBeyondTheLimit) {
  for (std::size_t i = 0; i <= kStreams; ++i) {
    server.Receive(Head("/hold"));
  }
  EXPECT_EQ(server.requests, kStreams);
  EXPECT_THAT(Sent(NGHTTP2_RST_STREAM), ElementsAre(BigEndian(NGHTTP2_REFUSED_STREAM)));
}

// nghttp2 has a lower limit of its own since version 1.71.
TEST_F(Http2Connection, EveryStreamMayHaveAResponseThatWaitsToBeSent) {
  constexpr int kRequests = 5100;
  MemoryServer busy({.max_streams = 10'000});
  busy.Receive(NGHTTP2_CLIENT_MAGIC + Frame(NGHTTP2_SETTINGS, 0, 0));
  busy.is_readable = false;
  for (int i = 0; i < kRequests; ++i) {
    busy.Receive(Head("/"));
  }
  EXPECT_EQ(busy.requests, kRequests);
  EXPECT_FALSE(busy.has_ended);
}

TEST_F(Http2Connection, BoundsUnreadResponsesButNotSmallOnes) {
  for (int i = 0; i < 10; ++i) {
    server.Receive(Head("/large"));
  }
  EXPECT_THAT(Sent(NGHTTP2_RST_STREAM), SizeIs(5));
  for (int i = 0; i < 70; ++i) {
    server.Receive(Head("/login"));
  }
  server.Receive(Head("/", /*ends=*/false));
  server.Receive(Frame(NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, stream, "renewed"));
  EXPECT_THAT(Sent(NGHTTP2_RST_STREAM), SizeIs(15));
  server.Pass(Seconds(61));
  EXPECT_THAT(Sent(NGHTTP2_RST_STREAM), SizeIs(81));
}

TEST_F(Http2Connection, NewLargeResponsesDoNotStarveASmallOne) {
  server.Receive(Frame(NGHTTP2_SETTINGS, 0, 0,
                       BigEndian(NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 2) + BigEndian(INT32_MAX)));
  server.Receive(Head("/login"));
  server.Receive(Head("/", /*ends=*/false));
  server.Receive(Frame(NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, stream, "renewed"));
  for (int i = 0; i < 20; ++i) {
    server.Receive(Head("/login") + Frame(NGHTTP2_WINDOW_UPDATE, 0, 0, BigEndian(1U << 16U)));
  }
  EXPECT_THAT(Sent(NGHTTP2_DATA), testing::Contains("renewed"));
}

TEST_F(Http2Connection, BoundsUnreadRequestsButNotSmallOnes) {
  server.Receive(Frame(NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0));
  for (int i = 0; i < 40; ++i) {
    server.Receive(Head("/t.T/Hold", /*ends=*/false));
    const std::string data = Frame(NGHTTP2_DATA, 0, stream, std::string(16384, 'x'));
    for (int frames = 0; frames < 64; ++frames) {
      server.Receive(data);
    }
  }
  EXPECT_EQ(server.observers, 31);
  server.Receive(Head("/"));
  EXPECT_EQ(server.requests, 1);
}

TEST_F(Http2Connection, OnlyASlowRequestTimesOutAndAQuietStreamGetsHeartbeats) {
  for (const char* path : {"/", "/t.T/Echo"}) {
    server.Receive(Head(path, /*ends=*/false));
  }
  server.Receive(Head("/hold"));
  server.Receive(Head("/events"));
  server.Pass(Seconds(59));
  EXPECT_THAT(Sent(NGHTTP2_RST_STREAM), IsEmpty());
  server.Pass(Seconds(16));
  EXPECT_THAT(Sent(NGHTTP2_RST_STREAM), SizeIs(1));
  EXPECT_THAT(Sent(NGHTTP2_DATA), ElementsAre("beat", "beat"));
  EXPECT_EQ(server.observers, 2);
}

TEST_F(Http2Connection, ADeadlineEndsACallWhoseClientDoesNotRead) {
  server.is_readable = false;
  server.Receive(Head("/large"));
  server.Receive(Head("/t.T/Hold", /*ends=*/true, Literal("grpc-timeout", "2S")));
  server.Pass(Millis(1999));
  EXPECT_EQ(server.observers, 1);
  server.Pass(Millis(1));
  EXPECT_EQ(server.observers, 0);
}

TEST_F(Http2Connection, WithoutGrpcItIsNotPingedButClosedWhenIdle) {
  server.Receive(Head("/"));
  for (int seconds = 0; seconds <= 620; ++seconds) {
    ASSERT_FALSE(server.has_ended);
    server.Pass(Seconds(1));
  }
  EXPECT_THAT(Sent(NGHTTP2_PING), IsEmpty());
  EXPECT_THAT(Sent(NGHTTP2_GOAWAY), ElementsAre(BigEndian(1) + BigEndian(NGHTTP2_NO_ERROR)));
  EXPECT_TRUE(server.has_ended);
}

TEST_F(Http2Connection, APauseOfTheServerIsNotTheClientsFault) {
  for (int seconds = 0; seconds <= 10; ++seconds) {
    server.Pass(Seconds(1));
  }
  EXPECT_THAT(Sent(NGHTTP2_PING), SizeIs(1));
  server.Pass(Seconds(600));
  EXPECT_FALSE(server.has_ended);
}

TEST_F(Http2Connection, NoRequestRunsThatGoawayDeclaresUnprocessed) {
  server.is_readable = false;
  server.Receive(Head("/large"));
  server.connection().Stop();
  server.Receive(Head("/"));
  server.is_readable = true;
  server.Run();
  EXPECT_THAT(Sent(NGHTTP2_GOAWAY), ElementsAre(BigEndian(1) + BigEndian(0)));
  EXPECT_EQ(server.requests, 1);
}

TEST_F(Http2Connection, NoCallKeepsAReservedConnection) {
  MemoryServer reserved({}, {.is_reserved = true});
  reserved.Receive(NGHTTP2_CLIENT_MAGIC + Frame(NGHTTP2_SETTINGS, 0, 0) + Head("/t.T/Hold"));
  reserved.Pass(Seconds(10));
  EXPECT_FALSE(reserved.has_ended);
  reserved.Pass(Seconds(1));
  EXPECT_TRUE(reserved.has_ended);
}

TEST_F(Http2Connection, ADrainServesTheRequestsThatCrossItsNotice) {
  server.connection().Drain();
  server.Run();
  server.Receive(Head("/hold"));
  const std::string cancel = Cancel();
  server.Pass(Seconds(1));
  server.Receive(Head("/"));
  EXPECT_EQ(server.requests, 1);
  EXPECT_THAT(Sent(NGHTTP2_GOAWAY),
              ElementsAre(BigEndian(INT32_MAX) + BigEndian(0), BigEndian(1) + BigEndian(0)));
  EXPECT_FALSE(server.has_ended);
  server.Receive(cancel);
  EXPECT_TRUE(server.has_ended);
}

TEST_F(Http2Connection, ABodyThatIsAnnouncedTooLargeIsRefusedAtOnce) {
  for (const char* length : {"1000000000000", "99999999999999999999999"}) {
    server.Receive(Head("/", /*ends=*/false, Literal("content-length", length)));
  }
  EXPECT_THAT(Sent(NGHTTP2_DATA), ElementsAre(HasSubstr("413"), HasSubstr("413")));
}

TEST_F(Http2Connection, ACallEndsIfItsRequestStallsButNotIfItIsSlowOrWaits) {
  const auto send = [this](const std::string& bytes) {
    server.Receive(Frame(NGHTTP2_DATA, 0, stream, bytes));
  };
  server.Receive(Head("/t.T/Unary", /*ends=*/false));
  for (const char byte : BigEndian(0, 5)) {
    server.Pass(Seconds(59));
    send({byte});
  }
  server.Receive(Head("/t.T/Unary", /*ends=*/false));
  send(BigEndian(0, 4));
  server.Pass(Seconds(59));
  EXPECT_EQ(server.observers, 2);
  server.Pass(Seconds(1));
  EXPECT_EQ(server.observers, 1);
  EXPECT_THAT(Sent(NGHTTP2_RST_STREAM), ElementsAre(BigEndian(NGHTTP2_REFUSED_STREAM)));
}

// Its server requires a login, and unauthenticated connections may have 256 KiB together.
class Unauthenticated : public Http2Connection {
 protected:
  static std::string Post(const std::string& path, std::size_t length = 0) {
    return "POST " + path + " HTTP/1.1\r\nContent-Length: " + std::to_string(length) + "\r\n\r\n";
  }

  std::unique_ptr<MemoryServer> Connect(const std::string& bytes) {
    auto client = std::make_unique<MemoryServer>(
        http::ServerOptions(),
        http::Admission{.eviction = queue->Add({}, 0, [this] { ++evictions; }),
                        .is_crowded = [this] { return is_crowded; }},
        /*needs_login=*/true);
    client->Receive(bytes);
    return client;
  }

  const std::string hello = NGHTTP2_CLIENT_MAGIC + Frame(NGHTTP2_SETTINGS, 0, 0);
  const std::shared_ptr<net::EvictionQueue> queue = std::make_shared<net::EvictionQueue>(256 << 10);
  int evictions = 0;
  bool is_crowded = false;
};

TEST_F(Unauthenticated, IsRefusedBeforeItsBody) {
  const auto http1 = Connect(Post("/", 1));
  EXPECT_THAT(http1->sent, EndsWith("no credentials"));
  EXPECT_TRUE(http1->has_ended);
  const auto http2 = Connect(hello + Head("/", /*ends=*/false));
  EXPECT_THAT(http2->sent, EndsWith("no credentials"));
  http2->Receive(Frame(NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, stream, "late"));
  EXPECT_EQ(http2->requests, 1);
}

TEST_F(Unauthenticated, OnlyValidCredentialsEndEviction) {
  const auto checker = Connect(Post("/healthz"));
  const auto signer = Connect(Post("/signed", 1));
  const auto known = Connect(Post("/login", 1));
  EXPECT_EQ(signer->sent + known->sent, "");
  queue->Evict(3, BootTime(Seconds(1)));
  for (MemoryServer* client : {checker.get(), signer.get(), known.get()}) {
    client->Receive("!");
  }
  EXPECT_TRUE(checker->has_ended);
  EXPECT_EQ(signer->requests, 0);
  EXPECT_EQ(known->requests, 1);
}

TEST_F(Unauthenticated, AHealthCheckerMayStay) {
  const auto checker = Connect(Post("/healthz"));
  const auto other = Connect(Post("/"));
  checker->Pass(Seconds(59));
  other->Pass(Seconds(11));
  EXPECT_FALSE(checker->has_ended);
  EXPECT_TRUE(other->has_ended);
}

TEST_F(Unauthenticated, EverythingThatItMakesTheServerKeepIsCounted) {
  const auto repeat = [](int count, const std::function<std::string()>& next) {
    std::string bytes;
    while (count-- > 0) {
      bytes += next();
    }
    return bytes;
  };
  const std::string checked =
      hello + Frame(NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0) + Head("/healthz");
  const std::string held = checked + Head("/t.T/Hold", /*ends=*/false);
  const std::string data = Frame(NGHTTP2_DATA, 0, stream, std::string(16384, 'x'));
  for (const std::string& bytes : {held + repeat(20, [&] { return std::string(data); }),
                                   checked + repeat(100, [this] { return Head("/t.T/Hold"); }),
                                   checked + Head("/large"), Post("/signed", 300'000) + "x",
                                   "POST /signed HTTP/1.1\r\nContent-Length: 1\r\n" +
                                       repeat(4000, [] { return "a:\r\n"; }) + "\r\n"}) {
    const auto client = Connect(bytes);
    client->Pass({});
    EXPECT_TRUE(client->has_ended) << bytes.size();
  }
  EXPECT_EQ(evictions, 5);
}

TEST_F(Unauthenticated, AfterALoginItOutlastsALoadBalancersKeepaliveUnlessItsPlaceIsNeeded) {
  const auto client = Connect(Post("/login"));
  client->Pass(Seconds(610));
  EXPECT_FALSE(client->has_ended);
  is_crowded = true;
  client->Pass({});
  EXPECT_TRUE(client->has_ended);
}

}  // namespace
}  // namespace holdfast::rpc
