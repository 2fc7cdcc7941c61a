// The Lua sandbox: its allowed functions, its limits, and the conversion of values. Lua raises its
// errors with longjmp, which runs no destructors. A function that is called by Lua or through
// RunProtected must therefore own nothing while it calls Lua, and uses Sandbox::Scratch instead.
#include "service/redis_locks/sandbox.h"

#include <cstdlib>

#include <lua.hpp>

#include "common/base/check.h"
#include "common/base/lock_name.h"
#include "service/core/keys/messages.h"

namespace holdfast::redis_locks {
namespace {

constexpr int kStepsMax = 10'000;
constexpr int kStepsPerHook = 100;
constexpr std::size_t kBytesMax = std::size_t{1} << 20U;
// One instruction can compare two strings or copy the stack, so these limits bound its time. The
// longest string has room for KEY#VALUE.
constexpr std::size_t kStringBytesMax = kLockKeyBytesMax + core::kKeyValueBytesMax + 256;
constexpr std::size_t kBlockBytesMax = std::size_t{64} << 10U;
constexpr int kStartupSteps = 20;
constexpr std::size_t kBytesPerStep = 512;
constexpr int kDepthMax = 8;
constexpr int kGarbageKibMax = 128;

// Builds the environment of scripts, which can reach only what is named here. Lua's patterns, rep,
// sort and move are left out, because one call of them can take unbounded time. The prelude returns
// the read-only globals that scripts see, and the table behind them.
constexpr std::string_view kPrelude = R"(
local call, quiet_call, try, find, spend = ...
local function quoted(name)  -- the text of a table or function is its address
  local kind = type(name)
  return (kind == "table" or kind == "function") and "a key that is a " .. kind or "'" .. tostring(name) .. "'"
end
local function missing(_, name) error(quoted(name) .. " is not available to lock scripts", 2) end
local function fixed(_, name) error(quoted(name) .. " cannot be set; use a local variable", 2) end
local function sealed(inner)
  return setmetatable({}, {__index = setmetatable(inner, {__index = missing}), __newindex = fixed})
end
local function some(library, names)
  local chosen = {}
  for name in string.gmatch(names, "%w+") do chosen[name] = library[name] end
  return chosen
end
local function shifting(shift, words)
  return function(list, ...)
    if select("#", ...) >= words then spend(#list) end
    return shift(list, ...)
  end
end
local function unpack(list, from, to)
  spend((to or #list) - (from or 1))
  return table.unpack(list, from, to)
end
local globals = some(_G, "assert error ipairs next pairs select tonumber type")
local function plain(value)  -- addresses differ from run to run
  assert(type(value) ~= "table" and type(value) ~= "function", "a table or function has no text")
  return value
end
function globals.tostring(value) return tostring(plain(type(value) == "table" and rawget(value, "err") or value)) end
local text = some(string, "char len lower reverse sub upper")
text.find = find
function text.byte(of, from, to)
  if to then spend(#string.sub(of, from or 1, to)) end
  return string.byte(of, from, to)
end
function text.format(form, ...)
  assert(not string.find(form, "%%[-%d]*p"), "there is no %p")
  for _, value in pairs{...} do plain(value) end
  return string.format(form, ...)
end
globals.pcall, globals.unpack = try, unpack
globals.math = sealed(some(math, "abs ceil floor fmod huge max min"))
globals.string = sealed(text)
getmetatable("").__index = globals.string
globals.table = sealed{concat = shifting(table.concat, 0), insert = shifting(table.insert, 2),
  remove = shifting(table.remove, 1), unpack = unpack, getn = function(list) return #list end}
globals.redis = sealed{call = call, pcall = quiet_call,
  error_reply = function(text) return {err = text} end,
  status_reply = function(text) return {ok = text} end,
  replicate_commands = function() return true end}
return sealed(globals), globals
)";
// These are indexes in Lua's registry.
constexpr lua_Integer kSealed = LUA_RIDX_LAST + 1;
constexpr lua_Integer kGlobals = LUA_RIDX_LAST + 2;
constexpr lua_Integer kFirstLoaded = LUA_RIDX_LAST + 3;
constexpr std::size_t kLoadedBytesMax = 1024;

// NOLINTBEGIN(cppcoreguidelines-no-malloc): Lua asks for realloc
void* Allocate(void* budget, void* block, std::size_t old_size, std::size_t size) {
  if (size == 0) {
    std::free(block);
    return nullptr;
  }
  // For a new block, Lua passes the type of the object in `old_size`.
  if (block == nullptr || size > old_size) {
    std::size_t& left = static_cast<Sandbox::Budget*>(budget)->bytes;
    if (size > std::min(left, block == nullptr && old_size == LUA_TSTRING ? kStringBytesMax
                                                                          : kBlockBytesMax)) {
      return nullptr;
    }
    left -= size;
  }
  return std::realloc(block, size);
}
// NOLINTEND(cppcoreguidelines-no-malloc)

Sandbox::Budget& GetBudget(lua_State* lua) {
  void* budget = nullptr;
  lua_getallocf(lua, &budget);
  return *static_cast<Sandbox::Budget*>(budget);
}

Sandbox::Scratch& GetScratch(lua_State* lua) {
  return **static_cast<Sandbox::Scratch**>(lua_getextraspace(lua));
}

void ChargeSteps(lua_State* lua, std::int64_t steps) {
  std::int64_t& left = GetBudget(lua).steps;
  left -= std::clamp<std::int64_t>(steps, 0, kStepsMax + 1);
  if (left < 0) {
    luaL_error(lua,
               "a lock script is limited to %d steps per run, and to four times that for all runs "
               "of one command",
               kStepsMax);
  }
}

// Works like Lua's pcall, but does not catch an exhausted budget.
int ProtectedCall(lua_State* lua) {
  luaL_checkany(lua, 1);
  const int status = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0);
  if (status == LUA_ERRMEM) {
    return lua_error(lua);
  }
  luaL_checkstack(lua, 4, nullptr);
  ChargeSteps(lua, status == LUA_OK ? 0 : kStepsPerHook);
  lua_pushboolean(lua, status == LUA_OK ? 1 : 0);
  lua_insert(lua, 1);
  return lua_gettop(lua);
}

std::string_view TextAt(lua_State* lua, int index) {
  std::size_t size = 0;
  const char* text = lua_tolstring(lua, index, &size);
  return {text, size};
}

// Works like Lua's string.find, and charges steps for its comparisons.
int FindInString(lua_State* lua) {
  constexpr std::int64_t kComparisonsPerStep = 16;
  luaL_checkstring(lua, 1);
  luaL_checkstring(lua, 2);
  const std::string_view text = TextAt(lua, 1);
  const lua_Integer first = std::max(luaL_optinteger(lua, 3, 1), -lua_Integer{std::ssize(text)});
  const lua_Integer from =
      first < 0 ? std::ssize(text) + first : std::max<lua_Integer>(first - 1, 0);
  const std::int64_t granted = GetBudget(lua).steps * kComparisonsPerStep;
  std::int64_t left = granted;
  const PatternSearch search{text, TextAt(lua, 2), static_cast<std::size_t>(from),
                             lua_toboolean(lua, 4) != 0};
  Result<std::vector<TextSpan>>& spans = GetScratch(lua).spans;
  spans = FindLuaPattern(search, left);
  ChargeSteps(lua, 1 + (granted - left) / kComparisonsPerStep);
  if (!spans.ok()) {
    return luaL_error(lua, "%s", spans.error().message.c_str());
  }
  if (spans->empty()) {
    lua_pushnil(lua);
    return 1;
  }
  const int count = static_cast<int>(spans->size()) + 1;
  luaL_checkstack(lua, count, nullptr);
  lua_pushinteger(lua, static_cast<lua_Integer>(spans->front().begin) + 1);
  lua_pushinteger(lua, static_cast<lua_Integer>(spans->front().end));
  for (const TextSpan& capture : std::span(*spans).subspan(1)) {
    if (capture.is_position) {
      lua_pushinteger(lua, static_cast<lua_Integer>(capture.begin) + 1);
    } else {
      lua_pushlstring(lua, text.data() + capture.begin, capture.end - capture.begin);
    }
  }
  return count;
}

void Push(lua_State* lua, const Value& value) {  // NOLINT(misc-no-recursion)
  if (value.type == Value::Type::kInteger) {
    lua_pushinteger(lua, value.number);
  } else if (value.type == Value::Type::kBytes) {
    lua_pushlstring(lua, value.text.data(), value.text.size());
  } else if (value.type == Value::Type::kStatus || value.is_error()) {
    lua_createtable(lua, 0, 1);
    lua_pushlstring(lua, value.text.data(), value.text.size());
    lua_setfield(lua, -2, value.is_error() ? "err" : "ok");
  } else if (value.type == Value::Type::kArray) {
    lua_newtable(lua);
    for (lua_Integer index = 0; const Value& item : value.items) {
      Push(lua, item);
      lua_rawseti(lua, -2, ++index);
    }
  } else {
    lua_pushboolean(lua, 0);
  }
}

template <bool kRaises>
int CallCommand(lua_State* lua) {
  const int count = std::max(lua_gettop(lua), 1);
  ChargeSteps(lua, count);
  std::vector<std::string_view>& arguments = GetScratch(lua).arguments;
  arguments.clear();
  for (int index = 1; index <= count; ++index) {
    // Redis's Lua 5.1 formats 3000 / 2 as "1500", but Lua 5.4 would give "1500.0".
    int is_integer = 0;
    const lua_Integer number =
        lua_type(lua, index) == LUA_TNUMBER ? lua_tointegerx(lua, index, &is_integer) : 0;
    if (is_integer != 0) {
      lua_pushinteger(lua, number);
      lua_replace(lua, index);
    }
    luaL_checkstring(lua, index);
    arguments.push_back(TextAt(lua, index));
    // Each '#' may cost a key lookup.
    ChargeSteps(lua, std::count(arguments.back().begin(), arguments.back().end(), '#'));
  }
  Value& reply = GetScratch(lua).reply;
  reply = (*GetBudget(lua).call)(arguments);
  Push(lua, reply);
  return kRaises && reply.is_error() ? lua_error(lua) : 1;
}

// Returns a string field of the table on top of the stack. The text lives as long as the table.
std::optional<std::string_view> GetStringField(lua_State* lua, const char* name) {
  std::optional<std::string_view> text;
  lua_pushstring(lua, name);
  if (lua_rawget(lua, -2) == LUA_TSTRING) {
    text = TextAt(lua, -1);
  }
  lua_pop(lua, 1);
  return text;
}

// Converts the value on top of the stack, which is not a table, by the rules of Redis.
Value ToScalarReply(lua_State* lua) {
  if (lua_type(lua, -1) == LUA_TNUMBER) {
    const double number = lua_tonumber(lua, -1);
    return Value::Integer(lua_isinteger(lua, -1) != 0           ? lua_tointeger(lua, -1)
                          : number > -0x1p63 && number < 0x1p63 ? static_cast<std::int64_t>(number)
                                                                : INT64_MIN);
  }
  if (lua_type(lua, -1) == LUA_TSTRING) {
    return Value::Bytes(TextAt(lua, -1));
  }
  return lua_type(lua, -1) == LUA_TBOOLEAN && lua_toboolean(lua, -1) != 0 ? Value::Integer(1)
                                                                          : Value();
}

// Converts the value on top of the stack, by the rules of Redis.
void ReadReply(lua_State* lua, int depth, Value& reply) {  // NOLINT(misc-no-recursion)
  if (lua_type(lua, -1) != LUA_TTABLE) {
    reply = ToScalarReply(lua);
    return;
  }
  if (const auto error = GetStringField(lua, "err")) {
    // Some libraries return an error for a lock that is held, which is no refusal by Holdfast.
    reply = Value::Error(std::string(error->contains(' ') ? "" : "ERR ").append(*error),
                         Refusal::kNone);
    return;
  }
  if (const auto status = GetStringField(lua, "ok")) {
    reply = {Value::Type::kStatus, 0, std::string(*status)};
    return;
  }
  if (depth == kDepthMax) {
    luaL_error(lua, "the reply of a lock script may nest tables at most %d deep", kDepthMax);
  }
  reply = Value::Array();
  for (; lua_rawgeti(lua, -1, std::ssize(reply.items) + 1) != LUA_TNIL; lua_pop(lua, 1)) {
    ReadReply(lua, depth + 1, reply.items.emplace_back());
    ChargeSteps(lua, 4 + std::ssize(reply.items.back().text) / 16);
  }
  lua_pop(lua, 1);
}

void SetList(lua_State* lua, const char* name, Arguments arguments) {
  lua_createtable(lua, static_cast<int>(arguments.size()), 0);
  for (lua_Integer index = 0; const std::string_view argument : arguments) {
    lua_pushlstring(lua, argument.data(), argument.size());
    lua_rawseti(lua, -2, ++index);
  }
  lua_setfield(lua, -2, name);
}

void LoadChunk(lua_State* lua, std::string_view chunk, const char* mode) {
  if (luaL_loadbufferx(lua, chunk.data(), chunk.size(), "=script", mode) != LUA_OK) {
    lua_error(lua);
  }
}

}  // namespace

Sandbox::Sandbox() : budget_{.bytes = kBytesMax}, lua_(lua_newstate(Allocate, &budget_)) {
  HF_CHECK(lua_ != nullptr, "Lua has memory to begin with");
  *static_cast<Scratch**>(lua_getextraspace(lua_)) = &scratch_;
  // Garbage is collected only between scripts, so that each has the same memory available.
  lua_gc(lua_, LUA_GCSTOP);
  const auto failure = RunProtected([this] {
    for (const luaL_Reg& library : {luaL_Reg{"_G", luaopen_base},
                                    {"math", luaopen_math},
                                    {"string", luaopen_string},
                                    {"table", luaopen_table}}) {
      luaL_requiref(lua_, library.name, library.func, 1);
    }
    LoadChunk(lua_, kPrelude, "t");
    lua_pushcfunction(lua_, CallCommand<true>);
    lua_pushcfunction(lua_, CallCommand<false>);
    lua_pushcfunction(lua_, ProtectedCall);
    lua_pushcfunction(lua_, FindInString);
    const lua_CFunction spend = [](lua_State* lua) {
      ChargeSteps(lua, luaL_checkinteger(lua, 1));
      return 0;
    };
    lua_pushcfunction(lua_, spend);
    lua_call(lua_, 5, 2);
    lua_rawseti(lua_, LUA_REGISTRYINDEX, kGlobals);
    lua_rawseti(lua_, LUA_REGISTRYINDEX, kSealed);
  });
  HF_CHECK(!failure.has_value(), "the prelude of scripts runs");
}

Sandbox::~Sandbox() {
  lua_close(lua_);
}

std::optional<std::string> Sandbox::RunProtected(const std::function<void()>& work) {
  budget_ = {kStepsMax, kBytesMax};
  lua_sethook(
      lua_, [](lua_State* lua, lua_Debug* /*where*/) { ChargeSteps(lua, kStepsPerHook); },
      LUA_MASKCOUNT, kStepsPerHook);
  const lua_CFunction enter = [](lua_State* lua) {
    (**static_cast<const std::function<void()>**>(lua_touserdata(lua, 1)))();
    return 0;
  };
  const std::function<void()>* pointer = &work;
  lua_pushcfunction(lua_, enter);
  lua_pushlightuserdata(lua_, &pointer);
  std::optional<std::string> failure;
  if (const int status = lua_pcall(lua_, 1, 0, 0); status == LUA_ERRMEM) {
    failure =
        "a lock script is limited to 1 MiB of memory, with 64 KiB for a table or its stack and 2.5 "
        "KB for a string";
  } else if (status != LUA_OK) {
    failure = lua_type(lua_, -1) == LUA_TSTRING ? TextAt(lua_, -1) : "the script raised an error";
  }
  lua_settop(lua_, 0);
  budget_.steps -= static_cast<std::int64_t>((kBytesMax - budget_.bytes) / kBytesPerStep);
  if (lua_gc(lua_, LUA_GCCOUNT) > kGarbageKibMax) {
    budget_.bytes = kBytesMax;
    lua_gc(lua_, LUA_GCCOLLECT);
  }
  return failure;
}

Result<std::string> Sandbox::Compile(std::string_view text) {
  std::string code;
  const auto failure =
      text.size() > core::kScriptBytesMax
          ? "a lock script is limited to 16 KiB"
          : RunProtected([&] {
              LoadChunk(lua_, text, "t");
              const lua_Writer append = [](lua_State* /*lua*/, const void* piece, std::size_t size,
                                           void* to) {
                static_cast<std::string*>(to)->append(static_cast<const char*>(piece), size);
                return 0;
              };
              lua_dump(lua_, append, &code, 0);
            });
  if (failure.has_value()) {
    return InvalidArgument("script", "Lua 5.4", "Error compiling script: " + *failure);
  }
  return code;
}

// Compiled functions can be reused, because a run can change only their globals, which each run
// resets.
void Sandbox::PushFunction(const std::string& code) {
  if (const auto* cached = std::find(loaded_.begin(), loaded_.end(), code);
      cached != loaded_.end()) {
    lua_rawgeti(lua_, LUA_REGISTRYINDEX, kFirstLoaded + (cached - loaded_.begin()));
    return;
  }
  LoadChunk(lua_, code, "b");
  if (code.size() <= kLoadedBytesMax) {
    const std::size_t index = next_loaded_++ % loaded_.size();
    lua_pushvalue(lua_, -1);
    lua_rawseti(lua_, LUA_REGISTRYINDEX, kFirstLoaded + static_cast<lua_Integer>(index));
    loaded_.at(index) = code;
  }
}

Value Sandbox::Run(const std::string& code, Arguments keys, Arguments arguments, const Call& call,
                   std::int64_t& steps) {
  const std::int64_t granted = std::min<std::int64_t>(steps, kStepsMax);
  Value reply;
  const auto failure = RunProtected([&] {
    budget_.call = &call;
    budget_.steps = granted;
    ChargeSteps(lua_, kStartupSteps);
    lua_rawgeti(lua_, LUA_REGISTRYINDEX, kGlobals);
    SetList(lua_, "KEYS", keys);
    SetList(lua_, "ARGV", arguments);
    PushFunction(code);
    const int function = lua_gettop(lua_);
    const auto set_globals = [&] {
      lua_rawgeti(lua_, LUA_REGISTRYINDEX, kSealed);
      lua_setupvalue(lua_, function, 1);
    };
    set_globals();
    lua_pushvalue(lua_, function);
    const int status = lua_pcall(lua_, 0, 1, 0);
    set_globals();  // This releases anything that the script assigned to _ENV.
    if (status != LUA_OK && (lua_type(lua_, -1) != LUA_TTABLE || !GetStringField(lua_, "err"))) {
      lua_error(lua_);
    }
    ReadReply(lua_, 0, reply);
    reply.refusal = status == LUA_OK ? Refusal::kNone : Refusal::kScriptError;
  });
  steps -= granted - budget_.steps;
  return failure.has_value() ? Value::Error("ERR " + *failure, Refusal::kScriptError) : reply;
}

}  // namespace holdfast::redis_locks
