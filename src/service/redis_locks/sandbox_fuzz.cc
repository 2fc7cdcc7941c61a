// Fuzzes the sandbox. Every script must terminate, propose only changes that the core accepts, and
// leave no state behind for the next script.
#include <array>

#include "common/base/check.h"
#include "common/base/lock_name.h"
#include "service/redis_locks/commands.h"
#include "service/redis_locks/glob.h"

namespace holdfast::redis_locks {
namespace {

// Bytes above 127 stand for fragments of Lua, because few random texts would compile.
std::string MakeScript(std::string_view bytes) {
  constexpr std::array kPieces = {"return ",
                                  "while true do ",
                                  "for i=1,99 do ",
                                  " end ",
                                  "if a then ",
                                  "a=",
                                  "a=a..a ",
                                  "t={t,t} ",
                                  "t[#t+1]=a ",
                                  "f() ",
                                  "f=function(...) ",
                                  "pcall(f) ",
                                  "unpack(t)",
                                  "table.insert(t,1,a) ",
                                  "table.concat(t)",
                                  "string.format(a,a)",
                                  "KEYS[1]",
                                  "KEYS[2]",
                                  "ARGV[1]",
                                  "redis.call(",
                                  "redis.pcall(",
                                  "'set',",
                                  "'get',",
                                  "'del',",
                                  "'pexpire',",
                                  "'getrange',",
                                  "'msetnx',",
                                  ",'NX'",
                                  ",'PX',",
                                  "_ENV",
                                  "redis.call=",
                                  "a=redis.call('get',KEYS[1]) ",
                                  "redis.call('set',a,a,'NX') ",
                                  "redis.call('pexpire',KEYS[1],#t) ",
                                  "error(t) ",
                                  "a:find(a) ",
                                  "string.find(a,'",
                                  "(.-)",
                                  ".*",
                                  "%b()",
                                  "%f[%w]",
                                  "[^%d-z]+",
                                  "%1",
                                  "') ",
                                  "a=redis.call('incr','counter') ",
                                  "redis.call('publish',KEYS[2],a) ",
                                  "'getdel',",
                                  "'pexpireat',",
                                  ",'KEEPTTL'",
                                  ",'GET'",
                                  "redis.call('time')[1]",
                                  "redis.call('zadd',KEYS[2],9000,a) ",
                                  "redis.call('zadd',KEYS[2],9000,'__write__') ",
                                  "redis.call('zrem',KEYS[2],a) ",
                                  "'zscore',",
                                  "'zremrangebyscore',",
                                  "redis.call('zrevrange',KEYS[2],0,0,'withscores') "};
  std::string text = "local a,t,f='a',{} ";
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    text += byte < 128 ? std::string(1, c) : kPieces.at(byte % kPieces.size());
  }
  return text;
}

Value RunScript(std::string_view text) {
  static ScriptCache cache;
  ScriptContext scripts(cache, false);
  WorkingSet working_set({});
  working_set.Find("held");
  working_set.Find("free");
  working_set.SetKeyStates({{core::KeyStatus::kHeld, {1}, Seconds(1), "mine"}});
  CommandContext context{working_set, scripts};
  const std::array<std::string_view, 6> arguments = {"EVAL", text, "2", "held", "free", "mine"};
  Value reply = Execute(*FindCommand("EVAL"), context, arguments);
  const Status valid = core::Check(core::ChangeKeys{working_set.BuildSteps(), "", {"c", 1}});
  // Only the core limits how much a change may publish.
  const bool publishes_too_much = !valid.ok() && valid.error().field == "messages";
  HF_CHECK(
      working_set.change_count() == 0 || (!reply.is_error() && (valid.ok() || publishes_too_much)),
      "a script proposes a valid change, or none");
  return reply;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  RunScript(MakeScript(bytes));
  // The two halves are also a pattern and a key.
  const std::string_view pattern = bytes.substr(0, std::min(size / 2, kGlobBytesMax));
  const std::string_view key = bytes.substr(size / 2);
  HF_CHECK(!MatchesGlob(pattern, key) || LockNameOfKey(key).starts_with(LockPrefixOfGlob(pattern)),
           "a scan for the prefix of a pattern finds every key that matches");
  HF_CHECK(RunScript("return redis.call('get', KEYS[1]):upper()").text == "MINE",
           "the next script runs");
  return 0;
}

}  // namespace holdfast::redis_locks
