// Commands of Redis against a checked machine, in virtual time.
#include "service/redis_locks/connection_state.h"

#include <random>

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

constexpr const char* kProlong =
    "if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end "
    "redis.call('pexpire', KEYS[1], redis.call('pttl', KEYS[1]) + ARGV[2]) return 1";

class RedisLocks : public ::testing::Test {
 public:
  RedisLocks() { log::SetLevel(log::Level::kNone); }
  ~RedisLocks() override {
    EXPECT_EQ(checked.violation().substr(0, 2), broken) << checked.violation();
  }

  const core::Applied& Apply(std::vector<core::Command> commands, Duration later = {}) {
    const core::Machine& machine = checked.machine();
    return checked.Apply({machine.index() + 1, 1, machine.now() + later, {}, std::move(commands)});
  }
  const core::Outcome& Native(core::CommandBody body) {
    return Apply({{"p", "default", std::move(body)}}).outcomes[0];
  }
  const core::Outcome& Acquire(const std::string& name, Duration wait = {}) {
    core::Acquire acquire;
    acquire.resource = name;
    acquire.request_id = std::to_string(checked.machine().index());
    acquire.lease_id = Hash128(acquire.request_id);
    acquire.ttl = Seconds(1);
    acquire.wait = wait;
    return Native(acquire);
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
      std::exchange(in_between, [] {})();
      change->lease_id = Hash128(std::to_string(checked.machine().index()));
    }
    auto& outcome = const_cast<core::Outcome&>(Apply({command}).outcomes[0]);
    return lost_replies-- > 0 ? engine::Reply{0, UnknownOutcomeError("")}
                              : engine::Reply{0, std::move(outcome)};
  }

  std::string Say(std::initializer_list<std::string_view> words, const char* from = "here") {
    Dialogue& dialogue = dialogues[from];
    auto taken = dialogue.Take({words.begin(), words.size()}, {"p", from});
    if (Job* job = std::get_if<Job>(&taken)) {
      Exchange exchange(desk, std::move(*job));
      BootTime now;
      for (auto next = exchange.Begin(); next != Exchange::Next::kAnswer; now += Exchange::kPause) {
        engine::Reply reply = Serve(exchange.Question());
        next = exchange.OnReply(reply, now);
      }
      dialogue.Finished(exchange);
      taken = exchange.answer();
    }
    const Value& value = std::get<Value>(taken);
    return value.is <= Value::Is::kNullArray ? "nil"
           : value.is == Value::Is::kInteger ? std::to_string(value.number)
                                             : value.text;
  }
  std::string Take(std::string_view key, std::string_view value = "v") {
    return Say({"SET", key, value, "NX", "PX", "500"});
  }

  check::CheckedMachine checked;
  Desk desk{"front", true};
  std::map<std::string, Dialogue> dialogues;
  std::function<void()> in_between = [] {};  // a read and the next change
  int lost_replies = 0;
  std::string broken;
};

TEST_F(RedisLocks, AKeyEndsAtItsExpiryWithoutDelayAndARefusalIsNotJournaled) {
  EXPECT_EQ(Take("k"), "OK");
  Apply({}, Millis(500));
  checked.ReplaceBySnapshot();
  const std::uint64_t index = checked.machine().index();
  EXPECT_EQ(Take("k"), "nil");
  EXPECT_EQ(Say({"GET", "k#v"}), "1");
  EXPECT_EQ(checked.machine().index(), index);
  Apply({}, Millis(1));
  EXPECT_EQ(Take("k", "w"), "OK");
  EXPECT_EQ(Say({"GET", "k#v"}), "nil");
  checked.CompareDigests();
}

TEST_F(RedisLocks, ANativeWaiterGetsTheKeyAndKeepsItsLockDelay) {
  Take("k");
  Acquire("k", Seconds(5));
  EXPECT_EQ(Say({"DEL", "k"}), "1");
  EXPECT_EQ(Say({"DELEX", "k", "IFEQ", Say({"GET", "k"})}), "0");
  Acquire("n");
  Apply({}, Seconds(1));
  Apply({}, Seconds(1));
  EXPECT_EQ(Take("n"), "nil");
  EXPECT_EQ(Say({"PTTL", "n"}), "9000");
}

TEST_F(RedisLocks, SeveralKeysChangeAllOrNone) {
  in_between = [&] { Acquire("b"); };
  EXPECT_EQ(Say({"MSETNX", "a", "v", "b", "v"}), "0");
  EXPECT_THAT(Say({"EVAL", "redis.call('setnx', 'a', 'v') error('no')", "0"}), StartsWith("ERR"));
  EXPECT_EQ(Say({"EXISTS", "a"}), "0");
}

TEST_F(RedisLocks, TwoExtensionsAtOnceBothCount) {
  Take("k");
  in_between = [&] { Say({"EVAL", kProlong, "1", "k", "v", "7000"}, "there"); };
  Say({"EVAL", kProlong, "1", "k", "v", "100"});
  EXPECT_EQ(Say({"PTTL", "k"}), "7600");
}

TEST_F(RedisLocks, AChangeWhoseReplyIsLostIsMadeOnce) {
  Take("k");
  lost_replies = 3;
  EXPECT_EQ(Say({"EVAL", kProlong, "1", "k", "v", "100"}), "1");
  EXPECT_EQ(Say({"PTTL", "k"}), "600");
  lost_replies = 1000;
  EXPECT_THAT(Take("other"), StartsWith("UNKNOWNOUTCOME"));
}

TEST_F(RedisLocks, ALockThatIsBeingBrokenIsReleasedButNotExtended) {
  Take("k");
  Native(core::Break{"k", "stuck"});
  EXPECT_EQ(Say({"EVAL", kProlong, "1", "k", "v", "100"}), "0");
  Say({"WATCH", "k"});
  Say({"MULTI"});
  Say({"PEXPIRE", "k", "9000"});
  EXPECT_EQ(Say({"EXEC"}), "nil");
  EXPECT_EQ(Say({"DELEX", "k", "IFEQ", "v"}, "there"), "1");
}

TEST_F(RedisLocks, ARecoveryWaitsForTheLongestExpiry) {
  Say({"SET", "k", "v", "NX", "EX", "7200"});
  Say({"DEL", "k"});
  checked.ReplaceBySnapshot();
  Take("restored");
  const core::BeginRecovery recovery = checked.machine().PlanRecovery({.token_floor = 100});
  EXPECT_GE(recovery.namespaces.at(0).times.locks, Seconds(7200));
  Native(recovery);
  EXPECT_EQ(Say({"PEXPIRE", "restored", "500"}), "0");
  EXPECT_THAT(Take("k"), HasSubstr("GRANTS_BLOCKED"));
  EXPECT_FALSE(core::Succeeded(Native(core::AllotToken{"k"})));
}

TEST_F(RedisLocks, ScriptsEndAndLeaveNothingBehind) {
  for (const char* script :
       {"while true do pcall(function() while true do end end) end",
        "local function f() return 1 + f() end f()", "local function f() pcall(f) pcall(f) end f()",
        "local s = 'x' while true do s = s .. s end", "local t = {} t[1] = t return t",
        "unpack({}, 1, 1e7)", "redis.call = nil", "x = 1", "return ('%p'):format('a')",
        "return tostring({})", "table.insert(string, 1)", "return (''):rep(1e18)",
        "return load('')", "\x1bLua"}) {
    EXPECT_THAT(Say({"EVAL", script, "0"}), StartsWith("ERR")) << script;
  }
  EXPECT_EQ(Say({"EVAL", "return redis.call('set', 'k', 3000 / 2, 'nx') and redis.call('get', 'k')",
                 "0"}),
            "1500");
}

TEST_F(RedisLocks, AnErrorOfAScriptShowsNoAddress) {
  for (const char* script : {"return redis[{}]", "redis[{}] = 1", "return math[pcall]",
                             "return ('')[{}]", "return _ENV[function() end]",
                             "error(select(2, pcall(function() return table[{}] end)))"}) {
    const std::string answer = Say({"EVAL", script, "0"});
    EXPECT_THAT(answer, HasSubstr("a key that is a ")) << script;
    EXPECT_THAT(answer, ::testing::Not(HasSubstr("0x"))) << script;
  }
  EXPECT_THAT(Say({"EVAL", "return redis.sha1hex", "0"}), HasSubstr("'sha1hex' is not available"));
}

// This is what an alias of a deleted namespace looks like: it exists, and yet is not found.
TEST_F(RedisLocks, ANamespaceThatStaysMissingIsCreatedOnlyOnce) {
  const std::vector<std::string_view> words{"SET", "k", "v", "NX"};
  Exchange exchange(desk, std::get<Job>(dialogues["here"].Take(words, {"p", "here"})));
  int creations = 0;
  for (auto next = exchange.Begin(); next != Exchange::Next::kAnswer;) {
    const engine::Request question = exchange.Question();
    const auto* command = std::get_if<core::Command>(&question);
    engine::Reply reply{0, core::View(core::NoSuchNamespace{})};
    if (command != nullptr && std::holds_alternative<core::ChangeKeys>(command->body)) {
      reply.answer = Error{ErrorCode::kNotFound, "there is no namespace eu.books", "namespace", ""};
    } else if (command != nullptr) {
      ++creations;
      reply.answer = core::Outcome(core::NamespaceChanged{core::NamespaceResult::kExists, {}});
    }
    next = exchange.OnReply(reply, {});
  }
  EXPECT_EQ(creations, 1);
  EXPECT_THAT(exchange.answer().text, StartsWith("NOTFOUND "));
}

TEST_F(RedisLocks, AllRunsOfOneCommandShareABudget) {
  for (int i = 1; i <= 20; ++i) {
    Take(std::to_string(i));
  }
  const char* script =
      "for i = 1, ARGV[1] + 0 do end for i = 1, 99 do if redis.call('exists', i) == 0 then return "
      "i end end";
  EXPECT_EQ(Say({"EVAL", script, "0", "1"}), "21");
  EXPECT_THAT(Say({"EVAL", script, "0", "9000"}), HasSubstr("steps"));
}

TEST_F(RedisLocks, RandomCommandsAnswerAsAMapWithDeadlines) {
  std::minstd_rand dice(18);
  std::map<std::string, std::pair<std::string, Timestamp>> model;
  for (int step = 0; step < 3000; ++step) {
    Apply({}, Millis(static_cast<int>(dice() % 60)));
    const Timestamp now = checked.machine().now();
    std::erase_if(model, [&](const auto& entry) { return entry.second.second < now; });
    const std::string key = "K " + std::to_string(dice() % 3);
    const std::string value = std::to_string(dice() % 2);
    const std::string old = std::to_string(dice() % 2);
    const int ttl = 100 + static_cast<int>(dice() % 900);
    const bool equal = model.contains(key) && model[key].first == old;
    const auto verb = dice() % 3;
    const bool does = verb == 0 ? !model.contains(key) : equal;
    const std::string answer =
        verb == 0   ? Say({"SET", key, value, "NX", "PX", std::to_string(ttl)})
        : verb == 1 ? Say({"SET", key, value, "IFEQ", old, "PX", std::to_string(ttl)})
                    : Say({"DELEX", key, "IFEQ", old});
    ASSERT_EQ(answer == "OK" || answer == "1", does) << step;
    if (does) {
      model[key] = {value, now + Millis(verb == 2 ? -1 : ttl)};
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
  Take("k");
  in_between = [&] {
    Apply({}, Seconds(1));
    Take("k", "next");
  };
  Say({"DELEX", "k", "IFEQ", "v"});
  broken = "I4";
}
#endif

TEST(LockNames, EachKeyHasItsOwnAndANameStays) {
  std::minstd_rand dice(18);
  constexpr std::string_view kLetters("a4//..%_A \xff\0", 12);
  for (int i = 0; i < 20'000; ++i) {
    std::string key(1 + dice() % 6, ' ');
    std::generate(key.begin(), key.end(), [&] { return kLetters[dice() % kLetters.size()]; });
    const std::string name = LockNameOfKey(key);
    ASSERT_TRUE(core::ValidateLockName(name).ok()) << name;
    ASSERT_EQ(KeyOfLockName(name), key);
    ASSERT_EQ(name == key, core::ValidateResource(key).ok()) << name;
  }
  EXPECT_FALSE(core::ValidateLockName("%61").ok());
}

}  // namespace
}  // namespace holdfast::redis_locks
