// Tests Redis commands against the core state machine with its invariant checker, in virtual time.
#include "service/redis_locks/connection_state.h"

#include <algorithm>
#include <random>
#include <set>
#include <sstream>

#include <gmock/gmock.h>

#include "common/base/errors.h"
#include "common/base/lock_name.h"
#include "common/base/log.h"
#include "common/base/planted.h"
#include "service/core/checks.h"
#include "service/core/recovery/promises.h"
#include "tools/check/testing/checked_machine.h"

namespace holdfast::redis_locks {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr const char* kExtendScript =
    "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end "
    "redis.call('pexpire', KEYS[1], redis.call('pttl', KEYS[1]) + ARGV[2]) return 1";

// Returns a reply as text. The items of an array are separated by spaces.
std::string TextOf(const Value& value) {  // NOLINT(misc-no-recursion)
  std::string text = value.type <= Value::Type::kNullArray ? "nil"
                     : value.type == Value::Type::kInteger ? std::to_string(value.number)
                                                           : value.text;
  for (const Value& item : value.items) {
    text += (text.empty() ? "" : " ") + TextOf(item);
  }
  return text;
}

class RedisLocks : public ::testing::Test {
 public:
  RedisLocks() {
    log::SetLevel(log::Level::kNone);
    ApplyNative(core::SetFeatureLevel{core::kFeatureLevelMax});
  }
  ~RedisLocks() override {
    EXPECT_EQ(checked.violation().substr(0, 2), expected_violation) << checked.violation();
  }

  const core::Applied& Apply(std::vector<core::Command> commands, Duration later = {}) {
    const core::Machine& machine = checked.machine();
    return checked.Apply({machine.index() + 1, 1, machine.now() + later, {}, std::move(commands)});
  }
  const core::Outcome& ApplyNative(core::CommandBody body) {
    return Apply({{"p", "default", std::move(body)}}).outcomes[0];
  }
  const core::Outcome& Acquire(const std::string& name, Duration wait = {}) {
    core::Acquire acquire;
    acquire.resource = name;
    acquire.request_id = std::to_string(checked.machine().index());
    acquire.lease_id = Hash128(acquire.request_id);
    acquire.ttl = Seconds(1);
    acquire.wait = wait;
    return ApplyNative(acquire);
  }

  engine::Reply Serve(engine::Request request) {
    if (const auto* query = std::get_if<core::Query>(&request)) {
      return {0, checked.machine().Answer(*query, checked.machine().now())};
    }
    auto& command = std::get<core::Command>(request);
    if (const Status admitted = checked.machine().Admit(command); !admitted.ok()) {
      return {0, admitted.error()};
    }
    if (auto* change = std::get_if<core::ChangeKeys>(&command.body)) {
      std::exchange(before_next_change, [] {})();
      change->lease_id = Hash128(std::to_string(checked.machine().index()));
    }
    const core::Applied& applied = Apply({command});
    std::copy_if(
        applied.events.begin(), applied.events.end(), std::back_inserter(messages),
        [](const core::Event& event) { return event.kind == core::KeyMessages::kPublished; });
    auto& outcome = const_cast<core::Outcome&>(applied.outcomes[0]);
    return lost_replies-- > 0 ? engine::Reply{0, UnknownOutcomeError("")}
                              : engine::Reply{0, std::move(outcome)};
  }

  std::string Execute(std::initializer_list<std::string_view> arguments,
                      const char* from = "here") {
    ConnectionState& connection = connections[from];
    auto result = connection.Accept({arguments.begin(), arguments.size()}, {"p", from});
    if (Job* job = std::get_if<Job>(&result)) {
      job->now = WallTime(Seconds(1000));
      JobExecutor executor(shared, std::move(*job));
      BootTime now;
      for (auto next = executor.Begin(); next != JobExecutor::Next::kDone;
           now += JobExecutor::kRetryDelay) {
        engine::Reply response = Serve(executor.BuildRequest());
        next = executor.OnReply(response, now);
      }
      connection.OnJobFinished(executor);
      refusal = executor.refusal().reason;
      result = executor.reply();
    }
    return TextOf(std::get<Value>(result));
  }
  std::string Lock(std::string_view key, std::string_view value = "v") {
    return Execute({"SET", key, value, "NX", "PX", "500"});
  }

  check::CheckedMachine checked;
  SharedState shared{"front", true};
  std::map<std::string, ConnectionState> connections;
  // This runs once, between a read and the next change.
  std::function<void()> before_next_change = [] {};
  int lost_replies = 0;
  std::string expected_violation;
  Refusal refusal = Refusal::kNone;  // This is that of the last job.
  std::vector<core::Event> messages;
};

TEST_F(RedisLocks, AKeyCanHaveALongName) {
  ASSERT_EQ(Lock(std::string(85, 'A')), "OK");
  ASSERT_EQ(Lock(std::string(1024, 'A')), "OK");
  EXPECT_EQ(Execute({"GET", std::string(1024, 'A') + "#v"}), "2");
}

// KEY#VALUE is first looked up as a key of its own, and that key has a long name.
TEST_F(RedisLocks, TheTokenOfALockWithALongValueCanBeRead) {
  const std::string value(100, 'V');
  const std::string script =
      "local token = redis.call('get', KEYS[1] .. '#' .. ARGV[1]) "
      "redis.call('del', KEYS[1]) return token";
  ASSERT_EQ(Lock("a", value), "OK");
  EXPECT_EQ(Execute({"EVAL", script, "1", "a", value}), "1");
  EXPECT_EQ(Execute({"EXISTS", "a"}), "0");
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

TEST_F(RedisLocks, ARecoveryWaitsForTheLongestExpiryThatThePolicyAllows) {
  EXPECT_EQ(checked.machine().PlanRecovery({}).Longest(), Seconds(610));
  Execute({"SET", "k", "v", "NX", "EX", "7200"});
  Execute({"DEL", "k"});
  checked.ReplaceBySnapshot();
  Lock("restored");
  const core::BeginRecovery recovery = checked.machine().PlanRecovery({.token_floor = 100});
  EXPECT_EQ(recovery.namespaces.at(0).times.locks, core::Policy{}.redis_ttl_max);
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
    core::PolicyPatch patch;
    patch.redis_endless_locks = true;
    ASSERT_TRUE(SetPolicy(patch).ok());
  }
  core::BeginRecovery PlanRecovery() const { return checked.machine().PlanRecovery({}); }
};

TEST_F(RedisCommands, AnExpiryIsAtMostAWeekByDefault) {
  EXPECT_EQ(Execute({"SET", "day", "v", "NX", "EX", "86400"}), "OK");
  EXPECT_THAT(Execute({"SET", "k", "v", "NX", "EX", "604801"}), HasSubstr("redis_ttl_max"));
  EXPECT_EQ(refusal, Refusal::kExpiry);
  EXPECT_EQ(Execute({"SET", "k", "v", "NX", "EX", "604800"}), "OK");
  EXPECT_THAT(Execute({"EXPIRE", "k", "604801"}), HasSubstr("redis_ttl_max"));
  EXPECT_EQ(refusal, Refusal::kExpiry);
}

TEST_F(RedisCommands, ThePolicySurvivesASnapshot) {
  core::PolicyPatch patch;
  patch.redis_ttl_max = Seconds(60);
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
  EXPECT_THAT(Execute({"SET", "k", "w", "IFEQ", "v", "KEEPTTL"}), HasSubstr("endless"));
  EXPECT_EQ(Execute({"SET", "k", "v", "XX", "KEEPTTL"}), "OK");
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
  core::PolicyPatch patch;
  patch.redis_ttl_max = kDay;
  ASSERT_TRUE(SetPolicy(patch).ok());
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
        "return redis.call('incr', 'c') % 10",
        "if redis.call('incr', 'c') == 1 then redis.call('setnx', 'k', 1) end",
        "redis.call('incr', 'c') redis.call('incr', 'c')"}) {
    EXPECT_THAT(Execute({"EVAL", script, "0"}), HasSubstr("INCR")) << script;
  }
  EXPECT_EQ(checked.machine().last_token(), 0U);
}

TEST_F(RedisCommands, APausedClientGetsNoTokenAboveThatOfItsSuccessor) {
  Lock("k");
  before_next_change = [&] {
    Apply({}, Seconds(1));
    Execute({"SET", "k", "next", "NX"}, "there");
  };
  EXPECT_THAT(Execute({"INCR", "tokens"}), HasSubstr("no longer holds"));
  EXPECT_EQ(refusal, Refusal::kLockLost);
  EXPECT_EQ(Execute({"INCR", "tokens"}, "there"), "3");
  // Neither a retry, a script, a transaction nor the successor's release helps.
  Execute({"DEL", "k"}, "there");
  EXPECT_THAT(Execute({"INCR", "tokens"}), HasSubstr("no longer holds"));
  EXPECT_THAT(Execute({"EVAL", "return redis.call('incr', 'tokens')", "0"}),
              HasSubstr("no longer holds"));
  Execute({"MULTI"});
  Execute({"INCR", "tokens"});
  EXPECT_THAT(Execute({"EXEC"}), HasSubstr("no longer holds"));
  EXPECT_EQ(
      Execute({"EVAL", "redis.call('setnx', 'k', 'v') return redis.call('incr', 'tokens')", "0"}),
      "4");
}

TEST_F(RedisCommands, KeepTtlWithTheSameValueDoesNotExtendALock) {
  Execute({"SET", "k", "v", "NX", "PX", "150"});
  for (int turn = 0; turn < 8; ++turn) {
    EXPECT_EQ(Execute({"SET", "k", "v", "XX", "KEEPTTL"}), "OK");
    Apply({}, Millis(20));
  }
  EXPECT_EQ(Execute({"EXISTS", "k"}), "0");
}

TEST_F(RedisCommands, APatternThatWouldBeSlowToMatchIsRefused) {
  EXPECT_THAT(Execute({"KEYS", '*' + std::string(64, 'a')}), HasSubstr("first *"));
  EXPECT_EQ(Execute({"KEYS", std::string(200, 'a') + '*'}), "");
}

TEST_F(RedisCommands, IncrAndPublishWaitForTheCommandsBeforeThem) {
  ConnectionState connection;
  const std::vector<std::string_view> release{"DEL", "k"};
  const auto running = connection.Accept(release, {});
  EXPECT_TRUE(connection.MustWait(std::vector<std::string_view>{"PUBLISH", "c", "k"}));
  EXPECT_TRUE(connection.MustWait(std::vector<std::string_view>{"INCR", "c"}));
}

TEST_F(RedisCommands, AMessageIsPublishedOnceAndOnlyWithItsChange) {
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
