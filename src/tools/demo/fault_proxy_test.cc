// Tests of the fault proxy. The test thread plays both the client and the server, on loopback.
#include "tools/demo/fault_proxy.h"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <poll.h>

#include "common/net/listen.h"
#include "common/process/free_port.h"
#include "tools/demo/fixture.h"

namespace holdfast::demo {
namespace {

constexpr int kTimeoutMs = 20'000;

bool IsReadable(const FileDescriptor& socket, int timeout_ms) {
  pollfd watched{socket.get(), POLLIN, 0};
  return poll(&watched, 1, timeout_ms) == 1;
}

void Send(const FileDescriptor& socket, const std::string& text) {
  ASSERT_EQ(send(socket.get(), text.data(), text.size(), MSG_NOSIGNAL),
            static_cast<ssize_t>(text.size()));
}

// Returns the next data, or "closed" at the end of the stream.
std::string Receive(const FileDescriptor& socket) {
  if (!IsReadable(socket, kTimeoutMs)) {
    return "timeout";
  }
  std::string text(64, '\0');
  const ssize_t size = recv(socket.get(), text.data(), text.size(), 0);
  return size > 0 ? text.substr(0, static_cast<std::size_t>(size)) : "closed";
}

FileDescriptor ConnectTo(const std::string& loopback_address) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(static_cast<std::uint16_t>(
      std::stoi(loopback_address.substr(loopback_address.find(':') + 1))));
  FileDescriptor client(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  EXPECT_EQ(connect(client.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
  return client;
}

class FaultProxyTest : public testing::Test {
 protected:
  struct Ends {
    FileDescriptor client;
    FileDescriptor server;
  };

  Ends Open(const std::string& route) {
    Ends ends{ConnectTo(route), {}};
    if (IsReadable(listener_, kTimeoutMs)) {
      ends.server = FileDescriptor(accept(listener_.get(), nullptr, nullptr));
    }
    return ends;
  }

  // Afterwards the proxy has read and handled everything that was sent on other connections.
  static void ExpectRoundTrip(const Ends& ends) {
    Send(ends.client, "request");
    EXPECT_EQ(Receive(ends.server), "request");
    Send(ends.server, "response");
    EXPECT_EQ(Receive(ends.client), "response");
  }

  const std::string target_ = LoopbackAddress(bench::FreePort().value());
  const FileDescriptor listener_{net::Listen(target_).value().descriptor};
};

TEST_F(FaultProxyTest, ForwardsDataAndTheEndOfAStream) {
  FaultProxy proxy;
  Ends ends = Open(proxy.AddRoute(target_).value());
  ExpectRoundTrip(ends);
  Send(ends.server, "last");
  ends.server.Close();
  EXPECT_EQ(Receive(ends.client), "last");
  EXPECT_EQ(Receive(ends.client), "closed");
  EXPECT_FALSE(proxy.AddRoute("no port").ok());
}

TEST_F(FaultProxyTest, DropsResponsesAndClosesTheConnectionWhenItHeals) {
  FaultProxy proxy;
  const std::string route = proxy.AddRoute(target_).value();
  const Ends ends = Open(route);
  const Ends other_link = Open(proxy.AddRoute(target_, {0, 2}).value());
  proxy.SetLinkState(LinkState::kDropsResponses);
  Send(ends.client, "request");
  EXPECT_EQ(Receive(ends.server), "request");
  Send(ends.server, "lost");
  ExpectRoundTrip(other_link);
  proxy.SetLinkState(LinkState::kUp);
  EXPECT_EQ(Receive(ends.client), "closed");
  ExpectRoundTrip(other_link);
  ExpectRoundTrip(Open(route));
}

TEST_F(FaultProxyTest, ALinkThatIsDownClosesOldAndNewConnections) {
  FaultProxy proxy;
  const std::string route = proxy.AddRoute(target_).value();
  const Ends ends = Open(route);
  proxy.SetLinkState(LinkState::kDown);
  EXPECT_EQ(Receive(ends.client), "closed");
  EXPECT_EQ(Receive(ends.server), "closed");
  EXPECT_EQ(Receive(ConnectTo(route)), "closed");
  proxy.SetLinkState(LinkState::kUp);
  ExpectRoundTrip(Open(route));
}

TEST_F(FaultProxyTest, AStalledLinkHoldsBackTheClientsOfItsSite) {
  FaultProxy proxy;
  proxy.IdentifyClientsBy("from zero", 0);
  const std::string route = proxy.AddRoute(target_, {kUnknownSite, 1}).value();
  const Ends stalled = Open(route);
  proxy.SetLinkState(LinkState::kStalled, {1, 0});
  Send(stalled.client, "from zero");
  ExpectRoundTrip(Open(route));
  EXPECT_FALSE(IsReadable(stalled.server, 0));
  proxy.SetLinkState(LinkState::kUp, {0, 1});
  EXPECT_EQ(Receive(stalled.server), "from zero");
}

TEST_F(FaultProxyTest, DelaysEachDirection) {
  FaultProxy proxy(Millis(15));
  const Ends ends = Open(proxy.AddRoute(target_).value());
  const auto begin = std::chrono::steady_clock::now();
  ExpectRoundTrip(ends);
  EXPECT_GE(std::chrono::steady_clock::now() - begin, Millis(30));
}

}  // namespace
}  // namespace holdfast::demo
