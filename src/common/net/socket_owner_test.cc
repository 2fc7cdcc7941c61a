// Tests which connections have a known owner. tests/e2e/combined/local_accounts_test.py has the
// cases that need a second account.
#include "common/net/socket_owner.h"

#include <array>
#include <string>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/file_descriptor.h"

namespace holdfast::net {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;

class SocketOwnerTest : public testing::Test {
 protected:
  // Returns false if the machine lacks one of the addresses.
  bool Connect(const std::string& listen, const std::string& target) {
    const tcp::endpoint where(asio::ip::make_address(listen), 0);
    boost::system::error_code error;
    if (listener_.open(where.protocol(), error) || listener_.bind(where, error) ||
        listener_.listen(1, error)) {
      return false;
    }
    return !client_.connect({asio::ip::make_address(target), listener_.local_endpoint().port()},
                            error);
  }
  std::optional<uid_t> AcceptAndFindOwner() {
    return FindPeerAccount(listener_.accept().native_handle());
  }

  asio::io_context io_;
  tcp::acceptor listener_{io_};
  tcp::socket client_{io_};
};

TEST_F(SocketOwnerTest, FindsTheOwnerOfAnOpenConnection) {
  ASSERT_TRUE(Connect("127.0.0.9", "127.0.0.9"));
  EXPECT_EQ(AcceptAndFindOwner(), geteuid());
}

// Java and gRPC reach IPv4 addresses through IPv6 sockets, and gRPC listens on them too.
TEST_F(SocketOwnerTest, FindsTheOwnerWhicheverFamiliesTheEndsUse) {
  for (const auto& [listen, target] :
       {std::pair("::1", "::1"), std::pair("127.0.0.1", "::ffff:127.0.0.1"),
        std::pair("::ffff:127.0.0.1", "127.0.0.1")}) {
    if (!Connect(listen, target)) {
      GTEST_SKIP() << "there is no IPv6 loopback address";
    }
    EXPECT_EQ(AcceptAndFindOwner(), geteuid()) << listen << " " << target;
    listener_.close();
    client_.close();
  }
}

TEST_F(SocketOwnerTest, AClientThatHasSentAndClosedHasNoOwner) {
  ASSERT_TRUE(Connect("127.0.0.1", "127.0.0.1"));
  client_.send(asio::buffer("request"));
  client_.close();
  EXPECT_EQ(AcceptAndFindOwner(), std::nullopt);
}

// The kernel's lookup falls back to a listener when it finds no connection.
TEST_F(SocketOwnerTest, AListenerOnThePortOfAClientThatHasGoneIsNotItsOwner) {
  ASSERT_TRUE(Connect("127.0.0.1", "127.0.0.1"));
  const tcp::endpoint source = client_.local_endpoint();
  tcp::socket accepted = listener_.accept();
  client_.set_option(tcp::socket::linger(true, 0));
  client_.close();
  const tcp::acceptor successor(io_, source);
  EXPECT_EQ(FindPeerAccount(accepted.native_handle()), std::nullopt);
}

TEST(SocketOwner, FindsTheOwnerOfAUnixSocket) {
  std::array<int, 2> ends{};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
  const FileDescriptor first(ends[0]);
  const FileDescriptor second(ends[1]);
  EXPECT_EQ(FindPeerAccount(first.get()), geteuid());
  EXPECT_TRUE(IsOwnAccount(first.get()));
}

TEST(SocketOwner, WhatIsNotAConnectionHasNoOwner) {
  const FileDescriptor unconnected(socket(AF_INET, SOCK_STREAM, 0));
  EXPECT_FALSE(IsOwnAccount(unconnected.get()));
  EXPECT_FALSE(IsOwnAccount(-1));
}

}  // namespace
}  // namespace holdfast::net
