// Tests how connections are admitted and refused under a low limit on file descriptors.
#include "common/net/connection_limiter.h"

#include <array>
#include <vector>

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/net/descriptors.h"

namespace holdfast::net {
namespace {

using ::testing::HasSubstr;

// Runs under a limit of 128 descriptors, of which 64 are reserved.
class ConnectionLimiterTest : public ::testing::Test {
 protected:
  ConnectionLimiterTest() {
    getrlimit(RLIMIT_NOFILE, &original_);
    const rlimit low{128, original_.rlim_max};
    setrlimit(RLIMIT_NOFILE, &low);
  }
  ~ConnectionLimiterTest() override {
    for (const int descriptor : open_) {
      close(descriptor);
    }
    setrlimit(RLIMIT_NOFILE, &original_);
  }

  // Returns "admitted", or what the refused client reads.
  std::string Connect(const ConnectionLimiter& limiter) {
    std::array<int, 2> ends{};
    EXPECT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
    std::string result = "admitted";
    if (const int admitted = limiter.Admit(ends[0]); admitted >= 0) {
      open_.push_back(admitted);
    } else {
      std::array<char, 256> text{};
      EXPECT_GT(read(ends[1], text.data(), text.size() - 1), 0);
      result = text.data();
    }
    close(ends[1]);
    return result;
  }

  // Returns the first refusal.
  std::string Fill(const ConnectionLimiter& limiter) {
    std::string result = Connect(limiter);
    while (result == "admitted" && !HasFailure()) {
      result = Connect(limiter);
    }
    return result;
  }

  bool CloseOldest() {
    close(open_.front());
    open_.erase(open_.begin());
    return true;
  }

  ConnectionLimiter::Options OptionsFor(const char* listener, Priority priority = Priority::kLow) {
    return {.listener = listener,
            .priority = priority,
            .count_open = [this] { return open_.size(); },
            .refusal = [](const std::string& reason) { return reason; }};
  }

  const std::vector<int>& open() const { return open_; }

 private:
  rlimit original_{};
  std::vector<int> open_;
};

TEST_F(ConnectionLimiterTest, KeepsClientsOutOfTheReserveAndRecovers) {
  const ConnectionLimiter limiter(OptionsFor("reserve"));
  EXPECT_THAT(Fill(limiter), HasSubstr("limited to 128 file descriptors"));
  EXPECT_EQ(open().back(), 63);
  EXPECT_THAT(ConnectionLimiter::Metrics("x_"),
              HasSubstr("x_connections_refused_total{listener=\"reserve\",reason=\"descriptors\"}"
                        " 1\n"));
  CloseOldest();
  EXPECT_EQ(Connect(limiter), "admitted");
}

TEST_F(ConnectionLimiterTest, EachPriorityHasRoomAboveTheLowerOnes) {
  for (const auto& [priority, highest] :
       {std::pair(Priority::kLow, 63), std::pair(Priority::kNormal, 71),
        std::pair(Priority::kHigh, 79), std::pair(Priority::kHighest, 95)}) {
    Fill(ConnectionLimiter(OptionsFor("priorities", priority)));
    EXPECT_EQ(open().back(), highest);
  }
}

TEST_F(ConnectionLimiterTest, EnforcesTheConfiguredLimit) {
  ConnectionLimiter::Options options = OptionsFor("configured");
  options.max_connections = 3;
  EXPECT_EQ(Fill(ConnectionLimiter(options)), "too many connections, the limit is 3");
  EXPECT_EQ(open().size(), 3U);
}

TEST_F(ConnectionLimiterTest, EvictableConnectionsLeaveTheReserveAlone) {
  ConnectionLimiter::Options options = OptionsFor("evictable");
  options.max_connections = 8;
  const ConnectionLimiter limiter(options);
  Fill(limiter);
  const auto newest = limiter.Track(open().back(), 0);
  EXPECT_TRUE(limiter.NeedsReserve(open().back()));
  const auto silent = limiter.Track(open().front(), 0);
  EXPECT_FALSE(limiter.NeedsReserve(open().back()));
}

TEST_F(ConnectionLimiterTest, AnEvictionEndsItsSocketButNotALaterOneWithThatNumber) {
  const ConnectionLimiter limiter(OptionsFor("reused"));
  std::array<int, 2> ends{};
  const auto is_ended = [&ends] {
    char byte = 0;
    return recv(ends[1], &byte, 1, MSG_DONTWAIT) == 0;
  };
  ASSERT_EQ(Connect(limiter), "admitted");
  const int number = open().front();
  const auto closed = limiter.Track(number, 0);
  CloseOldest();
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
  ASSERT_EQ(ends[0], number);
  closed->SetBytes(kUnauthenticatedBytesMax + 1);
  EXPECT_TRUE(closed->is_evicted());
  EXPECT_FALSE(is_ended());
  EXPECT_TRUE(limiter.Track(number, kUnauthenticatedBytesMax + 1)->is_evicted());
  EXPECT_TRUE(is_ended());
  close(ends[0]);
  close(ends[1]);
}

TEST_F(ConnectionLimiterTest, LeavesAProxyRoomForItsUpstreamConnections) {
  ConnectionLimiter::Options options = OptionsFor("proxy");
  options.descriptors_per_connection = 2;
  EXPECT_EQ(Fill(ConnectionLimiter(options)), "too many connections, the limit is 24");
}

TEST_F(ConnectionLimiterTest, ReplacesAnIdleConnectionIfTheListenerOffersOne) {
  ConnectionLimiter::Options options = OptionsFor("idle");
  Fill(ConnectionLimiter(options));
  const int oldest = open().front();
  options.close_idle = [this] { return CloseOldest(); };
  EXPECT_EQ(Connect(ConnectionLimiter(options)), "admitted");
  EXPECT_EQ(open().back(), oldest);
}

}  // namespace
}  // namespace holdfast::net
