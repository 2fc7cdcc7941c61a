// Tests expiries, scans, counters, messages, sorted sets and the reasons of refusals.
#include <set>
#include <sstream>

#include "common/base/planted.h"
#include "service/core/recovery/promises.h"
#include "service/redis_locks/testing/redis_locks_fixture.h"

namespace holdfast::redis_locks {
namespace {

using ::testing::HasSubstr;

constexpr Duration kDay = Seconds(86'400);
constexpr const char* kReleaseAndPublish =
    "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end redis.call('del', KEYS[1]) "
    "redis.call('publish', 'Freed', KEYS[1]) return 1";
constexpr const char* kAddToSet =
    "redis.call('zadd', 'k', 1005000, ARGV[1]) return redis.call('zadd', 'k', 1005000, ARGV[2])";

class RedisCommands : public RedisLocks {
 public:
  Status SetPolicy(const core::PolicyPatch& patch) {
    const core::Command change{"p", "",
                               core::ChangeNamespace{core::NamespaceVerb::kSet, "default", patch}};
    Status admitted = checked.machine().Admit(change);
    if (admitted.ok()) {
      Apply({change});
    }
    return admitted;
  }
  void AllowEndlessLocks() {
    ApplyNative(core::SetFeatureLevel{5});
    core::PolicyPatch patch;
    patch.redis_endless_locks = true;
    ASSERT_TRUE(SetPolicy(patch).ok());
  }
  core::BeginRecovery PlanRecovery() const { return checked.machine().PlanRecovery({}); }
};

TEST_F(RedisCommands, OnlyAGrantedExpiryAboveADayRaisesTheLevelToFive) {
  EXPECT_EQ(Execute({"SET", "day", "v", "NX", "EX", "86400"}), "OK");
  EXPECT_THAT(Execute({"SET", "k", "v", "NX", "EX", "604801"}), HasSubstr("redis_ttl_max"));
  EXPECT_EQ(refusal, Refusal::kExpiry);
  EXPECT_EQ(checked.machine().feature_level(), 3U);
  EXPECT_EQ(Execute({"SET", "k", "v", "NX", "EX", "604800"}), "OK");
  EXPECT_EQ(checked.machine().feature_level(), 5U);
  EXPECT_THAT(Execute({"EXPIRE", "k", "604801"}), HasSubstr("redis_ttl_max"));
  EXPECT_EQ(refusal, Refusal::kExpiry);
}

TEST_F(RedisCommands, ThePolicyNeedsLevelFiveAndSurvivesASnapshot) {
  core::PolicyPatch patch;
  patch.redis_ttl_max = Seconds(60);
  EXPECT_EQ(SetPolicy(patch).error().code, ErrorCode::kUnsupported);
  ApplyNative(core::SetFeatureLevel{5});
  ASSERT_TRUE(SetPolicy(patch).ok());
  checked.ReplaceBySnapshot();
  EXPECT_THAT(Execute({"SET", "k", "v", "NX", "EX", "61"}), HasSubstr("redis_ttl_max"));
  EXPECT_THAT(Execute({"SETNX", "k", "v"}), HasSubstr("redis_ttl_max"));
  EXPECT_EQ(Execute({"SET", "k", "v", "NX", "EX", "60"}), "OK");
}

TEST_F(RedisCommands, AnEndlessLockHasNoTtlAndExcludesHoldMax) {
  AllowEndlessLocks();
  EXPECT_EQ(Execute({"SETNX", "k", "v"}), "1");
  checked.ReplaceBySnapshot();
  EXPECT_EQ(Execute({"SET", "k", "w", "IFEQ", "v", "KEEPTTL"}), "OK");
  EXPECT_EQ(Execute({"PTTL", "k"}), "-1");
  EXPECT_EQ(Execute({"PEXPIRE", "k", "500"}), "1");
  EXPECT_EQ(Execute({"PTTL", "k"}), "500");
  EXPECT_EQ(Execute({"PERSIST", "k"}), "1");
  EXPECT_EQ(Execute({"TTL", "k"}), "-1");
  core::PolicyPatch patch;
  patch.hold_max = kDay;
  EXPECT_EQ(SetPolicy(patch).error().field, "redis_endless_locks");
}

TEST_F(RedisCommands, ARecoveryWaitsForALongLockThatWasReleased) {
  Execute({"SET", "k", "v", "NX", "EX", "432000"});
  Execute({"DEL", "k"});
  for (int second = 0; second < 3 * 86'400; ++second) {
    Apply({}, Seconds(1));
    if (second % 43'201 == 0) {
      Lock("short");
    }
  }
  const core::BeginRecovery recovery = PlanRecovery();
  EXPECT_EQ(recovery.namespaces.at(0).times.locks, 5 * kDay);
  EXPECT_TRUE(core::Check(recovery).ok());
}

TEST_F(RedisCommands, ARecoveryBlocksOnlyTheNamespaceOfEndlessLocksUntilItIsLifted) {
  AllowEndlessLocks();
  EXPECT_TRUE(core::IsEndless(PlanRecovery().namespaces.at(0).times.locks));
  Execute({"SETNX", "restored", "v"});
  core::PolicyPatch patch;
  patch.redis_endless_locks = false;
  ASSERT_TRUE(SetPolicy(patch).ok());
  const core::BeginRecovery recovery = PlanRecovery();
  EXPECT_TRUE(core::IsEndless(recovery.namespaces.at(0).times.locks));
  EXPECT_LT(recovery.others.locks, kDay);
  ASSERT_TRUE(core::Check(recovery).ok());
  ApplyNative(recovery);
  EXPECT_THAT(Execute({"INCR", "tokens"}), HasSubstr("GRANTS_BLOCKED"));
  EXPECT_EQ(refusal, Refusal::kGrantsBlocked);
  ApplyNative(core::LiftBlock{"default", "all clients were restarted"});
  EXPECT_EQ(Lock("k"), "OK");
  EXPECT_EQ(Execute({"TTL", "restored"}), "-1");
}

TEST_F(RedisCommands, AbsoluteExpiriesCountFromTheTimeOfTheJob) {
  EXPECT_EQ(Execute({"EVAL", "return redis.call('time')", "0"}), "1000 0");
  EXPECT_EQ(Execute({"SET", "k", "v", "NX", "PXAT", "1000700"}), "OK");
  EXPECT_EQ(Execute({"PTTL", "k"}), "700");
  EXPECT_EQ(Execute({"SET", "k", "w", "XX", "GET", "EXAT", "1009"}), "v");
  EXPECT_EQ(Execute({"PTTL", "k"}), "9000");
  EXPECT_THAT(Execute({"EXPIREAT", "k", "9223372036854775807"}), HasSubstr("invalid expire"));
  EXPECT_EQ(Execute({"PEXPIREAT", "k", "1000000"}), "1");
  EXPECT_EQ(Execute({"TYPE", "k"}), "none");
}

TEST_F(RedisCommands, AWriteThatReturnsTheValueGivesNoRightToIt) {
  Lock("k");
  EXPECT_EQ(Execute({"GETDEL", "k"}, "there"), "nil");
  EXPECT_EQ(refusal, Refusal::kOtherAddress);
  EXPECT_EQ(Execute({"SET", "k", "w", "XX", "GET"}, "there"), "nil");
  EXPECT_EQ(refusal, Refusal::kOtherAddress);
  EXPECT_EQ(Execute({"SET", "k", "w", "NX", "GET"}, "there"), "v");
  EXPECT_EQ(refusal, Refusal::kNone);
  EXPECT_EQ(Execute({"GETDEL", "k"}), "v");
}

TEST_F(RedisCommands, RefusalsHaveReasonsAndContentionHasNone) {
  Lock("k");
  Acquire("native");
  const auto reason = [&](std::initializer_list<std::string_view> arguments) {
    Execute(arguments);
    return refusal;
  };
  EXPECT_EQ(reason({"SET", "k", "w", "NX"}), Refusal::kNone);
  EXPECT_EQ(reason({"DELEX", "k", "IFEQ", "w"}), Refusal::kNone);
  EXPECT_EQ(reason({"EVALSHA", "0", "0"}), Refusal::kNone);
  EXPECT_EQ(reason({"EVAL", "redis.pcall('select', 1) return {err = 'held'}", "0"}),
            Refusal::kNone);
  EXPECT_EQ(reason({"DEL", "native"}), Refusal::kNativeLock);
  EXPECT_EQ(reason({"EVAL", "redis.call('hset', 'k')", "0"}), Refusal::kScriptError);
  EXPECT_EQ(reason({"EVAL", "redis.pcall('set', 'x', 'v')", "0"}), Refusal::kUnconditionalWrite);
  EXPECT_EQ(reason({"SETNX", "x", std::string(2049, 'v')}), Refusal::kKeyOrValue);
  ApplyNative(core::Break{"k", "stuck"});
  EXPECT_EQ(reason({"SET", "k", "v", "IFEQ", "v", "PX", "900"}), Refusal::kNotExtendable);
}

TEST_F(RedisCommands, AScanMissesNoKeyThatStaysWhileOthersComeAndGo) {
  std::set<std::string> missing;
  for (int i = 0; i < 40; ++i) {
    Lock(*missing.insert("Job/" + std::to_string(i)).first);
  }
  Acquire("%4aob/native");
  std::string cursor = "0";
  int page = 0;
  do {
    std::istringstream reply(Execute({"SCAN", cursor, "MATCH", "Job/*", "COUNT", "7"}));
    reply >> cursor;
    for (std::string key; reply >> key; missing.erase(key)) {
      EXPECT_EQ(Execute({"DEL", key}), "1") << key;
    }
    if (++page == 2) {
      checked.ReplaceBySnapshot();  // This gives the resources other slots.
    }
  } while (cursor != "0" && page < 20);
  EXPECT_EQ(cursor, "0");
  EXPECT_THAT(missing, ::testing::IsEmpty());
}

TEST_F(RedisCommands, AFlushEndsAllPagesOfKeysAndNoNativeLock) {
  for (int i = 0; i < 1100; ++i) {
    Lock(std::to_string(i));
  }
  Acquire("native");
  Acquire("7", Seconds(5));
  EXPECT_EQ(Execute({"DBSIZE"}), "1100");
  EXPECT_EQ(Execute({"KEYS", "9[89]9"}), "989 999");
  EXPECT_EQ(Execute({"FLUSHDB"}), "OK");
  EXPECT_EQ(Execute({"DBSIZE"}), "0");
  EXPECT_EQ(Execute({"EXISTS", "native", "7", "999"}), "2");
  Execute({"SELECT", "4"});
  EXPECT_EQ(Execute({"FLUSHDB"}), "OK");
  EXPECT_EQ(Execute({"SCAN", "0"}), "0 ");
}

TEST_F(RedisCommands, IncrReturnsFencingTokensAndOnlyOnceForARetry) {
  Lock("k");
  EXPECT_EQ(Execute({"INCR", "tokens"}), "2");
  lost_replies = 2;
  EXPECT_EQ(Execute({"INCR", "others"}), "3");
  checked.ReplaceBySnapshot();
  EXPECT_EQ(Execute({"EVAL",
                     "redis.call('setnx', 'mine', 'v') local token = redis.call('incr', 'tokens') "
                     "return {token, token .. '@mine'}",
                     "0"}),
            "4 4@mine");
  EXPECT_EQ(Execute({"GET", "mine#v"}), "4");
  EXPECT_EQ(Execute({"GET", "tokens"}), "nil");
}

TEST_F(RedisCommands, AScriptCannotStoreOrComputeWithItsToken) {
  for (const char* script :
       {"redis.call('setnx', 'k', redis.call('incr', 'c'))", "return redis.call('incr', 'c') + 1",
        "if redis.call('incr', 'c') == 1 then redis.call('setnx', 'k', 1) end",
        "redis.call('incr', 'c') redis.call('incr', 'c')"}) {
    EXPECT_THAT(Execute({"EVAL", script, "0"}), HasSubstr("INCR")) << script;
  }
  EXPECT_EQ(checked.machine().last_token(), 0U);
}

TEST_F(RedisCommands, APausedClientGetsNoTokenAboveThatOfItsSuccessor) {
  ApplyNative(core::SetFeatureLevel{5});
  Lock("k");
  before_next_change = [&] {
    Apply({}, Seconds(1));
    Execute({"SET", "k", "next", "NX"}, "there");
  };
  EXPECT_THAT(Execute({"INCR", "tokens"}), HasSubstr("another holder"));
  EXPECT_EQ(refusal, Refusal::kLockLost);
  EXPECT_EQ(Execute({"INCR", "tokens"}, "there"), "3");
}

TEST_F(RedisCommands, IncrAndPublishWaitForTheCommandsBeforeThem) {
  ConnectionState connection;
  const std::vector<std::string_view> release{"DEL", "k"};
  const auto running = connection.Accept(release, {});
  EXPECT_TRUE(connection.MustWait(std::vector<std::string_view>{"PUBLISH", "c", "k"}));
  EXPECT_TRUE(connection.MustWait(std::vector<std::string_view>{"INCR", "c"}));
}

TEST_F(RedisCommands, AMessageIsPublishedOnceAndOnlyWithItsChange) {
  ApplyNative(core::SetFeatureLevel{5});
  Lock("k");
  before_next_change = [&] { Execute({"SET", "k", "next", "XX"}); };
  EXPECT_EQ(Execute({"EVAL", kReleaseAndPublish, "1", "k", "v"}, "there"), "0");
  Execute({"EVAL", "redis.call('publish', 'c', 'm') error('no')", "0"});
  EXPECT_THAT(messages, ::testing::IsEmpty());
  lost_replies = 2;
  EXPECT_EQ(Execute({"EVAL", kReleaseAndPublish, "1", "k", "next"}), "1");
  ASSERT_EQ(messages.size(), 1U);
  EXPECT_THAT(messages[0].keys, ::testing::ElementsAre("k"));
  EXPECT_EQ(TextOf(*Subscription{true, "F*d"}.PushFor(messages[0])), "pmessage F*d Freed k");
  EXPECT_FALSE((Subscription{true, "F*x"}.PushFor(messages[0]).has_value()));
}

#ifdef HOLDFAST_PLANTED_BUGS
TEST_F(RedisCommands, TheCheckerSeesAMessageAboutAReleaseThatDidNotHappen) {
  const PlantBug bug(Bug::kOutdatedChangePublishes);
  ApplyNative(core::SetFeatureLevel{5});
  Lock("k");
  before_next_change = [&] { Execute({"SET", "k", "next", "XX"}); };
  Execute({"EVAL", kReleaseAndPublish, "1", "k", "v"}, "there");
  expected_violation = "I5";
}
#endif

TEST_F(RedisCommands, ASortedSetIsOneExclusiveLock) {
  EXPECT_THAT(Execute({"EVAL", kAddToSet, "0", "mine", "yours"}), HasSubstr("shared locks"));
  EXPECT_THAT(Execute({"EVAL", kAddToSet, "0", "mine", "mine"}), HasSubstr("shared locks"));
  EXPECT_EQ(Execute({"EVAL", kAddToSet, "0", "mine", "__write__"}), "1");
  EXPECT_EQ(Execute({"TYPE", "k"}), "zset");
  EXPECT_EQ(Execute({"GET", "k#mine"}), "1");
  EXPECT_EQ(Execute({"PTTL", "k"}), "5000");
  EXPECT_EQ(checked.machine().feature_level(), 3U);
  const auto call = [&](const std::string& arguments) {
    return Execute({"EVAL", "return redis.call(" + arguments + ")", "0"}, "there");
  };
  EXPECT_EQ(call("'zscore', 'k', '__write__'"), "1005000");
  EXPECT_EQ(call("'zremrangebyscore', 'k', '-inf', '+inf'"), "0");
  EXPECT_EQ(call("'zrem', 'k', 'yours'"), "0");
  EXPECT_EQ(call("'zrem', 'k', 'mine'"), "1");
  EXPECT_EQ(call("'zcount', 'k', '-inf', '+inf'"), "0");
}

TEST_F(RedisCommands, APatternThatBacktracksEndsWithTheBudget) {
  const std::string text(2000, 'a');
  EXPECT_THAT(Execute({"EVAL", "pcall(string.find, ARGV[1], '.-.-.-.-.-.-b')", "0", text}),
              HasSubstr("steps"));
  EXPECT_EQ(Execute({"EVAL", "return {ARGV[1]:find('(a)$')}", "0", text}), "2000 2000 a");
}

}  // namespace
}  // namespace holdfast::redis_locks
