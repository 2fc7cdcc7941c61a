// Tests Redis commands against the core state machine with its invariant checker, in virtual time.
#include "service/redis_locks/connection_state.h"

#include <algorithm>
#include <random>

#include <gmock/gmock.h>

#include "common/base/lock_name.h"
#include "common/base/planted.h"
#include "service/core/checks.h"
#include "service/core/recovery/promises.h"
#include "service/redis_locks/testing/redis_locks_fixture.h"

namespace holdfast::redis_locks {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr const char* kExtendScript =
    "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end "
    "redis.call('pexpire', KEYS[1], redis.call('pttl', KEYS[1]) + ARGV[2]) return 1";

TEST_F(RedisLocks, OnlyAKeyWithALongNameRaisesTheLevelToFive) {
  ASSERT_EQ(Lock(std::string(85, 'A')), "OK");
  EXPECT_EQ(checked.machine().feature_level(), 3U);
  ASSERT_EQ(Lock(std::string(1024, 'A')), "OK");
  EXPECT_EQ(checked.machine().feature_level(), 5U);
  EXPECT_EQ(Execute({"GET", std::string(1024, 'A') + "#v"}), "2");
}

// KEY#VALUE is first looked up as a key of its own, and that key has a long name.
TEST_F(RedisLocks, TheTokenOfALockWithALongValueNeedsNoHigherLevel) {
  const std::string value(100, 'V');
  const std::string script =
      "local token = redis.call('get', KEYS[1] .. '#' .. ARGV[1]) "
      "redis.call('del', KEYS[1]) return token";
  for (const bool is_old_server : {false, true}) {
    rejects_long_names = is_old_server;
    ASSERT_EQ(Lock("a", value), "OK");
    EXPECT_EQ(Execute({"EVAL", script, "1", "a", value}), is_old_server ? "2" : "1");
    EXPECT_EQ(Execute({"EXISTS", "a"}), "0");
    EXPECT_EQ(checked.machine().feature_level(), 3U);
  }
}

TEST_F(RedisLocks, AKeyExpiresWithoutLockDelayAndARefusalIsNotJournaled) {
  EXPECT_EQ(Lock("k"), "OK");
  Apply({}, Millis(500));
  checked.ReplaceBySnapshot();
  const std::uint64_t index = checked.machine().index();
  EXPECT_EQ(Lock("k"), "nil");
  EXPECT_EQ(Execute({"GET", "k#v"}), "1");
  EXPECT_EQ(checked.machine().index(), index);
  Apply({}, Millis(1));
  EXPECT_EQ(Lock("k", "w"), "OK");
  EXPECT_EQ(Execute({"GET", "k#v"}), "nil");
  checked.CompareDigests();
}

TEST_F(RedisLocks, ANativeWaiterGetsTheKeyAndKeepsItsLockDelay) {
  Lock("k");
  Acquire("k", Seconds(5));
  EXPECT_EQ(Execute({"DEL", "k"}), "1");
  EXPECT_EQ(Execute({"DELEX", "k", "IFEQ", Execute({"GET", "k"})}), "0");
  Acquire("n");
  Apply({}, Seconds(1));
  Apply({}, Seconds(1));
  EXPECT_EQ(Lock("n"), "nil");
  EXPECT_EQ(Execute({"PTTL", "n"}), "9000");
}

TEST_F(RedisLocks, SeveralKeysChangeAllOrNone) {
  before_next_change = [&] { Acquire("b"); };
  EXPECT_EQ(Execute({"MSETNX", "a", "v", "b", "v"}), "0");
  EXPECT_THAT(Execute({"EVAL", "redis.call('setnx', 'a', 'v') error('no')", "0"}),
              StartsWith("ERR"));
  EXPECT_EQ(Execute({"EXISTS", "a"}), "0");
}

TEST_F(RedisLocks, TwoExtensionsAtOnceBothCount) {
  Lock("k");
  before_next_change = [&] { Execute({"EVAL", kExtendScript, "1", "k", "v", "7000"}, "there"); };
  Execute({"EVAL", kExtendScript, "1", "k", "v", "100"});
  EXPECT_EQ(Execute({"PTTL", "k"}), "7600");
}

TEST_F(RedisLocks, AChangeWhoseReplyIsLostAppliesOnce) {
  Lock("k");
  lost_replies = 3;
  EXPECT_EQ(Execute({"EVAL", kExtendScript, "1", "k", "v", "100"}), "1");
  EXPECT_EQ(Execute({"PTTL", "k"}), "600");
  lost_replies = 1000;
  EXPECT_THAT(Lock("other"), StartsWith("UNKNOWNOUTCOME"));
}

TEST_F(RedisLocks, ALockThatIsBeingBrokenIsReleasedButNotExtended) {
  Lock("k");
  ApplyNative(core::Break{"k", "stuck"});
  EXPECT_EQ(Execute({"EVAL", kExtendScript, "1", "k", "v", "100"}), "0");
  Execute({"WATCH", "k"});
  Execute({"MULTI"});
  Execute({"PEXPIRE", "k", "9000"});
  EXPECT_EQ(Execute({"EXEC"}), "nil");
  EXPECT_EQ(Execute({"DELEX", "k", "IFEQ", "v"}, "there"), "1");
}

TEST_F(RedisLocks, ARecoveryWaitsForTheLongestExpiry) {
  Execute({"SET", "k", "v", "NX", "EX", "7200"});
  Execute({"DEL", "k"});
  checked.ReplaceBySnapshot();
  Lock("restored");
  const core::BeginRecovery recovery = checked.machine().PlanRecovery({.token_floor = 100});
  EXPECT_GE(recovery.namespaces.at(0).times.locks, Seconds(7200));
  ApplyNative(recovery);
  EXPECT_EQ(Execute({"PEXPIRE", "restored", "500"}), "0");
  EXPECT_THAT(Lock("k"), HasSubstr("GRANTS_BLOCKED"));
  EXPECT_FALSE(core::Succeeded(ApplyNative(core::AllotToken{"k"})));
}

TEST_F(RedisLocks, ScriptsEndAndLeaveNothingBehind) {
  for (const char* script :
       {"while true do pcall(function() while true do end end) end",
        "local function f() return 1 + f() end f()", "local function f() pcall(f) pcall(f) end f()",
        "local s = 'x' while true do s = s .. s end", "local t = {} t[1] = t return t",
        "unpack({}, 1, 1e7)", "redis.call = nil", "x = 1", "return ('%p'):format('a')",
        "return tostring({})", "table.insert(string, 1)", "return (''):rep(1e18)",
        "return load('')", "\x1bLua"}) {
    EXPECT_THAT(Execute({"EVAL", script, "0"}), StartsWith("ERR")) << script;
  }
  EXPECT_EQ(
      Execute({"EVAL", "return redis.call('set', 'k', 3000 / 2, 'nx') and redis.call('get', 'k')",
               "0"}),
      "1500");
}

TEST_F(RedisLocks, AnErrorOfAScriptShowsNoAddress) {
  for (const char* script : {"return redis[{}]", "redis[{}] = 1", "return math[pcall]",
                             "return ('')[{}]", "return _ENV[function() end]",
                             "error(select(2, pcall(function() return table[{}] end)))"}) {
    const std::string reply = Execute({"EVAL", script, "0"});
    EXPECT_THAT(reply, HasSubstr("a key that is a ")) << script;
    EXPECT_THAT(reply, ::testing::Not(HasSubstr("0x"))) << script;
  }
  EXPECT_THAT(Execute({"EVAL", "return redis.sha1hex", "0"}),
              HasSubstr("'sha1hex' is not available"));
}

// An alias of a deleted namespace behaves like this: it exists, and yet is not found.
TEST_F(RedisLocks, ANamespaceThatStaysMissingIsCreatedOnlyOnce) {
  const std::vector<std::string_view> arguments{"SET", "k", "v", "NX"};
  JobExecutor executor(shared, std::get<Job>(connections["here"].Accept(arguments, {"p", "here"})));
  int creations = 0;
  for (auto next = executor.Begin(); next != JobExecutor::Next::kDone;) {
    const engine::Request request = executor.BuildRequest();
    const auto* command = std::get_if<core::Command>(&request);
    engine::Reply response{0, core::View(core::NoSuchNamespace{})};
    if (command != nullptr && std::holds_alternative<core::ChangeKeys>(command->body)) {
      response.answer =
          Error{ErrorCode::kNotFound, "there is no namespace eu.books", "namespace", ""};
    } else if (command != nullptr) {
      ++creations;
      response.answer = core::Outcome(core::NamespaceChanged{core::NamespaceResult::kExists, {}});
    }
    next = executor.OnReply(response, {});
  }
  EXPECT_EQ(creations, 1);
  EXPECT_THAT(executor.reply().text, StartsWith("NOTFOUND "));
}

TEST_F(RedisLocks, AllRunsOfOneCommandShareABudget) {
  for (int i = 1; i <= 20; ++i) {
    Lock(std::to_string(i));
  }
  const char* script =
      "for i = 1, ARGV[1] + 0 do end for i = 1, 99 do if redis.call('exists', i) == 0 then return "
      "i end end";
  EXPECT_EQ(Execute({"EVAL", script, "0", "1"}), "21");
  EXPECT_THAT(Execute({"EVAL", script, "0", "9000"}), HasSubstr("steps"));
}

TEST_F(RedisLocks, RandomCommandsMatchAMapWithDeadlines) {
  std::minstd_rand random(18);
  std::map<std::string, std::pair<std::string, Timestamp>> model;
  for (int step = 0; step < 3000; ++step) {
    Apply({}, Millis(static_cast<int>(random() % 60)));
    const Timestamp now = checked.machine().now();
    std::erase_if(model, [&](const auto& entry) { return entry.second.second < now; });
    const std::string key = "K " + std::to_string(random() % 3);
    const std::string value = std::to_string(random() % 2);
    const std::string old = std::to_string(random() % 2);
    const int ttl = 100 + static_cast<int>(random() % 900);
    const bool equal = model.contains(key) && model[key].first == old;
    const auto operation = random() % 3;
    const bool succeeds = operation == 0 ? !model.contains(key) : equal;
    const std::string reply =
        operation == 0   ? Execute({"SET", key, value, "NX", "PX", std::to_string(ttl)})
        : operation == 1 ? Execute({"SET", key, value, "IFEQ", old, "PX", std::to_string(ttl)})
                         : Execute({"DELEX", key, "IFEQ", old});
    ASSERT_EQ(reply == "OK" || reply == "1", succeeds) << step;
    if (succeeds) {
      model[key] = {value, now + Millis(operation == 2 ? -1 : ttl)};
    }
    if (step % 100 == 0) {
      checked.ReplaceBySnapshot();
    }
  }
  checked.CompareDigests();
}

#ifdef HOLDFAST_PLANTED_BUGS
TEST_F(RedisLocks, TheCheckerSeesALateReleaseThatFreesTheNextHolder) {
  const PlantBug bug(Bug::kKeyGuardIgnored);
  Lock("k");
  before_next_change = [&] {
    Apply({}, Seconds(1));
    Lock("k", "next");
  };
  Execute({"DELEX", "k", "IFEQ", "v"});
  expected_violation = "I4";
}
#endif

TEST(LockNames, AreUniquePerKeyAndValidNamesAreUnchanged) {
  std::minstd_rand random(18);
  constexpr std::string_view kLetters("a4//..%_A \xff\0", 12);
  for (int i = 0; i < 20'000; ++i) {
    std::string key(1 + random() % 6, ' ');
    std::generate(key.begin(), key.end(), [&] { return kLetters[random() % kLetters.size()]; });
    const std::string name = LockNameOfKey(key);
    ASSERT_TRUE(core::ValidateLockName(name).ok()) << name;
    ASSERT_EQ(KeyOfLockName(name), key);
    ASSERT_EQ(name == key, core::ValidateResource(key).ok()) << name;
  }
  EXPECT_FALSE(core::ValidateLockName("%61").ok());
}

}  // namespace
}  // namespace holdfast::redis_locks
