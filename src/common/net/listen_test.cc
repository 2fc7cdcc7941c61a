// Tests the classification of listen addresses and Host headers.
#include "common/net/listen.h"

#include <gtest/gtest.h>

namespace holdfast::net {
namespace {

TEST(Listen, RecognizesLoopbackAddresses) {
  for (const char* loopback : {"127.0.0.1:1", "127.3.2.1:0", "localhost:7420", "[::1]:7420"}) {
    EXPECT_TRUE(IsLoopback(loopback)) << loopback;
  }
  for (const char* reachable : {"0.0.0.0:1", "[::]:1", "10.0.0.1:1", "127.example.com:1",
                                "127.0.0.1.example.com:1", "localhost.example.com:1", "*:1"}) {
    EXPECT_FALSE(IsLoopback(reachable)) << reachable;
  }
}

TEST(Listen, AnOpenListenerOnAReachableAddressNeedsInsecure) {
  EXPECT_TRUE(CheckOpenListener("http", "127.0.0.1:1", /*insecure=*/false).ok());
  EXPECT_TRUE(CheckOpenListener("http", "0.0.0.0:1", /*insecure=*/true).ok());
  for (const char* reachable : {"0.0.0.0:1", "[::]:1", ":1", "example.com:1"}) {
    EXPECT_FALSE(CheckOpenListener("http", reachable, /*insecure=*/false).ok()) << reachable;
  }
}

TEST(Listen, RecognizesLoopbackHostHeaders) {
  for (const char* host : {"", "localhost", "localhost:1", "127.0.0.1", "[::1]", "[::1]:5",
                           "LOCALHOST:1", "app.localhost:3000"}) {
    EXPECT_TRUE(IsLoopbackHost(host)) << host;
  }
  for (const char* host : {"example.com", "127.example.com:80", "10.0.0.1", "[::2]",
                           "localhost.example.com", "alocalhost"}) {
    EXPECT_FALSE(IsLoopbackHost(host)) << host;
  }
}

}  // namespace
}  // namespace holdfast::net
