// Tests glob patterns, and compares string.find in the sandbox with that of Lua itself.
#include <array>
#include <memory>
#include <random>

#include <gmock/gmock.h>
#include <lua.hpp>

#include "common/base/lock_name.h"
#include "service/redis_locks/glob.h"
#include "service/redis_locks/sandbox.h"

namespace holdfast::redis_locks {
namespace {

template <typename Pieces>
std::string RandomText(std::minstd_rand& random, const Pieces& pieces, std::size_t length_max) {
  std::string text;
  for (std::size_t left = random() % (length_max + 1); left > 0; --left) {
    text += pieces[random() % pieces.size()];
  }
  return text;
}

TEST(Glob, MatchesAsInRedis) {
  for (const char* pattern :
       {"*", "h?llo", "h*o", "*l*l*", "h[ae]llo", "h[^a]llo", "h[f-a]llo", "h\\ello", "hello**"}) {
    EXPECT_TRUE(MatchesGlob(pattern, "hello")) << pattern;
  }
  for (const char* pattern : {"", "hell", "hello?", "h[^e]llo", "*x*", "h\\*", "h[", "hello\\"}) {
    EXPECT_FALSE(MatchesGlob(pattern, "hello")) << pattern;
  }
  EXPECT_FALSE(MatchesGlob("*a*a*a*a*a*a*a*a*a*a*a*a*b", std::string(1024, 'a')));
}

TEST(Glob, ItsPrefixCoversTheNameOfEveryKeyThatMatches) {
  std::minstd_rand random(18);
  for (int i = 0; i < 20'000; ++i) {
    const std::string key = RandomText(random, std::string_view("aA/._"), 5);
    const std::string pattern = key.substr(0, random() % 6) + (i % 2 == 0 ? "*" : "");
    ASSERT_TRUE(!MatchesGlob(pattern, key) ||
                LockNameOfKey(key).starts_with(LockPrefixOfGlob(pattern)))
        << pattern << ' ' << key;
  }
  EXPECT_EQ(LockPrefixOfGlob("Job:\\*?x"), "%4aob:%2a");
}

// Lua reports a malformed pattern only when the search gets to that place, so only patterns that
// the sandbox accepts are compared.
TEST(LuaPattern, FindsWhatLuaFinds) {
  constexpr std::array kPieces = {
      "a", "b",  "1", ".", "%a", "%D",   "%s",    "%p",     "%.",   "*",    "+",      "-", "?", "(",
      ")", "()", "^", "$", "%1", "(a*)", "[a-b]", "[^%d(]", "[]-]", "%b()", "%f[%w]", "[", "%"};
  constexpr const char* kScript =
      "return table.concat({string.find(ARGV[1], ARGV[2], ARGV[3] + 0, ARGV[4] == 'plain')}, ',')";
  Sandbox sandbox;
  const std::string code = *sandbox.Compile(kScript);
  const std::unique_ptr<lua_State, decltype(&lua_close)> lua(luaL_newstate(), lua_close);
  luaL_openlibs(lua.get());
  std::minstd_rand random(18);
  int matches = 0;
  for (int i = 0; i < 20'000; ++i) {
    const std::string text = RandomText(random, std::string_view("aab1 ().-]"), 8);
    const std::string pattern = RandomText(random, kPieces, 4);
    const std::string from = std::to_string(static_cast<int>(random() % 9) - 4);
    const std::array<std::string_view, 4> arguments{text, pattern, from, i % 8 == 0 ? "plain" : ""};
    std::int64_t steps = 10'000;
    const Value ours = sandbox.Run(code, {}, arguments, {}, steps);
    if (ours.is_error()) {
      ASSERT_THAT(ours.text, ::testing::HasSubstr("malformed pattern"));
      continue;
    }
    std::string program = "ARGV = {";
    for (const std::string_view argument : arguments) {
      program.append("'").append(argument).append("',");
    }
    program.append("} ").append(kScript);
    ASSERT_EQ(luaL_dostring(lua.get(), program.c_str()), 0) << program;
    ASSERT_EQ(ours.text, lua_tostring(lua.get(), -1)) << program;
    lua_settop(lua.get(), 0);
    matches += ours.text.empty() ? 0 : 1;
  }
  EXPECT_GT(matches, 4000);
}

}  // namespace
}  // namespace holdfast::redis_locks
