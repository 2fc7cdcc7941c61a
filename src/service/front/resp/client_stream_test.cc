// Tests ClientStream over a socket pair, with a handler that echoes each command.
#include "service/front/resp/client_stream.h"

#include <array>
#include <random>
#include <utility>

#include <gtest/gtest.h>
#include <sys/socket.h>

#include "common/base/file_descriptor.h"

namespace holdfast::resp {
namespace {

class ClientStreamTest : public ::testing::Test, public ClientStream::Handler {
 public:
  void Open(const ClientStream::Options& options) {
    std::array<int, 2> sockets{};
    ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, sockets.data()), 0);
    client = FileDescriptor(sockets[0]);
    stream.emplace(*this, options, poller, timeouts, sockets[1], released_event);
    stream->Start();
  }

  void TearDown() override {
    stream->Close();
    poller.Drain();
    EXPECT_EQ(release_count, 1);
  }

  // Runs all events that are ready. The wake-up keeps the poller from blocking.
  void RunEvents() {
    poller.Wake();
    poller.RunOnce();
  }

  // Sends the bytes, and returns all that the stream has replied since the last call.
  std::string Send(std::string_view bytes) {
    if (!bytes.empty()) {
      EXPECT_EQ(send(client.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL), std::ssize(bytes));
    }
    RunEvents();
    std::string replies;
    std::array<char, 4096> buffer{};
    ssize_t size = 0;
    while ((size = recv(client.get(), buffer.data(), buffer.size(), 0)) > 0) {
      replies.append(buffer.data(), static_cast<std::size_t>(size));
    }
    saw_end_of_replies = size == 0;
    return replies;
  }

  void ReleaseHeldReplies() {
    stream->output() += std::exchange(held, {});
    stream->Resume();
    stream->Flush();
  }

  // HOLD is replied to only by ReleaseHeldReplies, and AFTER must wait for that.
  bool CanAcceptCommands() const override { return true; }
  bool MustWait(const ClientStream::Arguments& arguments) const override {
    return !held.empty() && arguments == ClientStream::Arguments{"AFTER"};
  }
  void Execute(const ClientStream::Arguments& arguments) override {
    (arguments.front() == "HOLD" ? held : stream->output()).append(arguments.back()).append(";");
  }
  void OnProtocolError(const std::string& message) override { stream->output() += message; }
  bool HasPendingReplies() const override { return !held.empty(); }
  void ScheduleFlush() override { stream->Flush(); }
  void OnDisconnect(std::string_view unread) override { unread_at_disconnect = unread; }
  void OnWake(bool /*ok*/) {}
  void OnReleased(bool /*ok*/) { ++release_count; }

  rpc::Event<ClientStreamTest> wake_event{*this, &ClientStreamTest::OnWake};
  rpc::Event<ClientStreamTest> released_event{*this, &ClientStreamTest::OnReleased};
  Poller poller{wake_event};
  SystemClock clock;
  const net::ConnectionLimiter limiter{{.listener = "test"}};
  TimeoutMonitor timeouts{RespTimeouts(), clock, poller, limiter};
  FileDescriptor client;
  std::optional<ClientStream> stream;
  std::string held;
  std::string unread_at_disconnect;
  bool saw_end_of_replies = false;
  int release_count = 0;
};

TEST_F(ClientStreamTest, InputMayBeSplitAtAnyByte) {
  Open({});
  const std::string_view input =
      "*2\r\n$4\r\nECHO\r\n$4\r\na\r\nb\r\nECHO c\r\n\r\n*1\r\n$4\r\nPING\r\nECHO d\n";
  std::mt19937 random(1);
  for (int run = 0; run < 100; ++run) {
    std::string replies;
    for (std::size_t at = 0; at < input.size();) {
      const std::string_view piece = input.substr(at, random() % 20 + 1);
      replies += Send(piece);
      at += piece.size();
    }
    ASSERT_EQ(replies, "a\r\nb;c;PING;d;") << run;
  }
}

TEST_F(ClientStreamTest, AWaitingCommandRunsAfterResume) {
  Open({});
  EXPECT_EQ(Send("HOLD a\r\nAFTER\r\nECHO b\r\n"), "");
  ReleaseHeldReplies();
  EXPECT_EQ(Send(""), "a;AFTER;b;");
}

TEST_F(ClientStreamTest, WithReadAheadADisconnectIsSeenWhileRepliesArePending) {
  Open({});
  Send("HOLD a\r\nAFTER\r\n");
  client.Close();
  RunEvents();
  EXPECT_EQ(release_count, 1);
  EXPECT_EQ(unread_at_disconnect, "AFTER\r\n");
}

TEST_F(ClientStreamTest, WithoutReadAheadAHalfClosedClientGetsItsReplies) {
  Open({.read_ahead = false});
  Send("HOLD a\r\n");
  Send("HOLD b\r\n");
  EXPECT_EQ(held, "a;b;") << "a pending reply does not delay later commands";
  shutdown(client.get(), SHUT_WR);
  EXPECT_EQ(Send(""), "");
  ReleaseHeldReplies();
  EXPECT_EQ(Send(""), "a;b;");
  EXPECT_TRUE(saw_end_of_replies);
}

TEST_F(ClientStreamTest, TheCommandLimitIsExact) {
  Open({.max_command_bytes = 1024});
  const std::string fits(1022, 'x');
  EXPECT_EQ(Send(fits + "\r\n"), fits + ";");
  EXPECT_EQ(Send(fits + "x\r\nPING\r\n"), "Protocol error: too big request, the limit is 1 KiB");
  EXPECT_TRUE(stream->is_closed());
}

TEST_F(ClientStreamTest, ALingeringStreamDiscardsInputUntilTheClientCloses) {
  Open({.read_ahead = false, .linger = true});
  EXPECT_TRUE(Send("*x\r\n").starts_with("Protocol error"));
  EXPECT_TRUE(saw_end_of_replies);
  EXPECT_EQ(Send("PING\r\n"), "");
  EXPECT_TRUE(stream->waits().closing.has_value());
  client.Close();
  RunEvents();
  EXPECT_EQ(release_count, 1);
}

TEST_F(ClientStreamTest, TimeoutsCanEndWithTheFirstCommand) {
  Open({.keep_after_first_command = true});
  Send("PI");
  EXPECT_TRUE(stream->waits().command.has_value());
  EXPECT_EQ(Send("NG\r\nPI"), "PING;");
  EXPECT_FALSE(stream->waits().command.has_value());
}

}  // namespace
}  // namespace holdfast::resp
