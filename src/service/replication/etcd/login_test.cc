#include "service/replication/etcd/login.h"

#include <gtest/gtest.h>

namespace holdfast::etcd {
namespace {

constexpr Login::Time kFirstLogin{};

Login LoggedInWithOldPassword() {
  Login login;
  login.SetPassword("old");
  EXPECT_EQ(login.Begin(kFirstLogin), "old");
  login.OnAccepted("token");
  return login;
}

TEST(Login, ARefreshIsRateLimitedAndKeepsTheTokenUntilItSucceeds) {
  Login login = LoggedInWithOldPassword();
  const Login::Time later = kFirstLogin + Login::kRefreshInterval;
  EXPECT_FALSE(login.MayRefresh(later - Millis(1)));
  ASSERT_TRUE(login.MayRefresh(later));
  login.Begin(later);
  EXPECT_FALSE(login.MayRefresh(later + Login::kRefreshInterval));
  login.OnOtherFailure();
  EXPECT_EQ(login.token(), "token");
  login.Begin(later);
  login.OnAccepted("next");
  EXPECT_EQ(login.token(), "next");
}

TEST(Login, UsesTheOldPasswordUntilEtcdKnowsTheNewOne) {
  Login login = LoggedInWithOldPassword();
  login.SetPassword("new");
  EXPECT_EQ(login.Begin(kFirstLogin), "new");
  ASSERT_TRUE(login.OnWrongPassword());
  EXPECT_EQ(login.Begin(kFirstLogin), "old");
  login.OnAccepted("next");
  EXPECT_EQ(login.Begin(kFirstLogin), "new");
}

TEST(Login, DoesNotRetryWhenBothPasswordsAreWrong) {
  Login login = LoggedInWithOldPassword();
  login.SetPassword("new");
  login.Begin(kFirstLogin);
  ASSERT_TRUE(login.OnWrongPassword());
  login.Begin(kFirstLogin);
  EXPECT_FALSE(login.OnWrongPassword());
  EXPECT_EQ(login.Begin(kFirstLogin), "new");
  EXPECT_FALSE(login.OnWrongPassword());
}

TEST(Login, RenewsATokenAtHalfOfItsLifetimeAndKeepsUsingItMeanwhile) {
  Login login;
  EXPECT_FALSE(login.AllowsCalls());
  ASSERT_TRUE(login.IsDue(kFirstLogin));
  login.Begin(kFirstLogin);
  EXPECT_FALSE(login.AllowsCalls());
  login.OnAccepted("token", Seconds(8));
  const Login::Time half = kFirstLogin + Seconds(4);
  EXPECT_FALSE(login.IsDue(half - Millis(1)));
  ASSERT_TRUE(login.IsDue(half));
  login.Begin(half);
  EXPECT_FALSE(login.IsDue(half + Seconds(1)));
  login.OnOtherFailure();
  EXPECT_TRUE(login.AllowsCalls());
  EXPECT_FALSE(login.IsDue(half)) << "a failure is not retried at once";
  EXPECT_TRUE(login.IsDue(half + Seconds(1)));
}

TEST(Login, ATokenWithoutALifetimeIsReplacedOnlyWhenEtcdRejectsIt) {
  Login login = LoggedInWithOldPassword();
  EXPECT_FALSE(login.IsDue(kFirstLogin + Seconds(100'000)));
  login.DropToken();
  EXPECT_FALSE(login.AllowsCalls());
  EXPECT_TRUE(login.IsDue(kFirstLogin));
}

TEST(Login, ReadsWhatATokenReveals) {
  const std::chrono::system_clock::time_point now{std::chrono::seconds(1000)};
  const char* jwt = "e30.eyJleHAiOjEzMDB9.c2ln";  // Its payload is {"exp":1300}.
  EXPECT_EQ(LifetimeOfToken(jwt, now), Seconds(300));
  EXPECT_EQ(LifetimeOfToken(jwt, now + std::chrono::hours(1)), Duration::zero());
  EXPECT_EQ(RaftIndexOfToken("AbCdEfGh.1234"), 1234);
  for (const char* token :
       {"", "AbCdEfGh.1234", "e30.e30.c2ln", "e30.W10.c2ln", "a.!.c", "a.b.c"}) {
    EXPECT_EQ(LifetimeOfToken(token, now), std::nullopt) << token;
  }
  for (const char* token : {"", jwt, "a.b", "a.-1", "a.99999999999999999999"}) {
    EXPECT_EQ(RaftIndexOfToken(token), std::nullopt) << token;
  }
}

}  // namespace
}  // namespace holdfast::etcd
