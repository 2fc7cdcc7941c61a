// Lua is linked in its C++ build, whose errors are exceptions: they unwind the functions here.
#include "service/redis_locks/sandbox.h"

#include <cstdlib>

#include <lua.hpp>

#include "common/base/check.h"
#include "service/core/keys/messages.h"

namespace holdfast::redis_locks {
namespace {

constexpr int kStepsMax = 10'000;
constexpr int kStepsAtOnce = 100;
constexpr std::size_t kBytesMax = std::size_t{1} << 20U;
// One instruction can compare two strings or copy the stack, so these bound its time.
constexpr std::size_t kStringBytesMax = core::kKeyValueBytesMax + 512;
constexpr std::size_t kBlockBytesMax = std::size_t{64} << 10U;
constexpr int kStepsToBegin = 20;
constexpr std::size_t kBytesOfAStep = 512;
constexpr int kDepthMax = 8;
constexpr int kGarbageKibMax = 128;

// Only what is named here can be reached. Patterns, rep, sort and move are left out: one call of
// them can take any time. Gives the globals that scripts see, and the table behind them.
constexpr std::string_view kPrelude = R"(
local call, quiet_call, try, spend = ...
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
// Their places in the registry.
constexpr lua_Integer kSealed = LUA_RIDX_LAST + 1;
constexpr lua_Integer kGlobals = LUA_RIDX_LAST + 2;
constexpr lua_Integer kFirstLoaded = LUA_RIDX_LAST + 3;
constexpr std::size_t kLoadedBytesMax = 1024;

// NOLINTBEGIN(cppcoreguidelines-no-malloc): Lua asks for realloc
void* Allocate(void* of, void* block, std::size_t old_size, std::size_t size) {
  if (size == 0) {
    std::free(block);
    return nullptr;
  }
  // Of a new block, `old_size` is the type.
  if (block == nullptr || size > old_size) {
    std::size_t& left = static_cast<Sandbox::Budget*>(of)->bytes;
    if (size > std::min(left, block == nullptr && old_size == LUA_TSTRING ? kStringBytesMax
                                                                          : kBlockBytesMax)) {
      return nullptr;
    }
    left -= size;
  }
  return std::realloc(block, size);
}
// NOLINTEND(cppcoreguidelines-no-malloc)

Sandbox::Budget& BudgetOf(lua_State* lua) {
  void* budget = nullptr;
  lua_getallocf(lua, &budget);
  return *static_cast<Sandbox::Budget*>(budget);
}

void Spend(lua_State* lua, std::int64_t steps) {
  std::int64_t& left = BudgetOf(lua).steps;
  left -= std::clamp<std::int64_t>(steps, 0, kStepsMax + 1);
  if (left < 0) {
    luaL_error(lua, "a lock script may take %d steps, and all runs of a command four times that",
               kStepsMax);
  }
}

// pcall, but for the end of the budget.
int Try(lua_State* lua) {
  luaL_checkany(lua, 1);
  const int status = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0);
  if (status == LUA_ERRMEM) {
    return lua_error(lua);
  }
  luaL_checkstack(lua, 4, nullptr);
  Spend(lua, status == LUA_OK ? 0 : kStepsAtOnce);
  lua_pushboolean(lua, status == LUA_OK ? 1 : 0);
  lua_insert(lua, 1);
  return lua_gettop(lua);
}

std::string_view TextAt(lua_State* lua, int place) {
  std::size_t size = 0;
  const char* text = lua_tolstring(lua, place, &size);
  return {text, size};
}

void Push(lua_State* lua, const Value& value) {  // NOLINT(misc-no-recursion)
  if (value.is == Value::Is::kInteger) {
    lua_pushinteger(lua, value.number);
  } else if (value.is == Value::Is::kBytes) {
    lua_pushlstring(lua, value.text.data(), value.text.size());
  } else if (value.is == Value::Is::kStatus || value.failed()) {
    lua_createtable(lua, 0, 1);
    lua_pushlstring(lua, value.text.data(), value.text.size());
    lua_setfield(lua, -2, value.failed() ? "err" : "ok");
  } else if (value.is == Value::Is::kArray) {
    lua_newtable(lua);
    for (lua_Integer place = 0; const Value& item : value.items) {
      Push(lua, item);
      lua_rawseti(lua, -2, ++place);
    }
  } else {
    lua_pushboolean(lua, 0);
  }
}

template <bool kRaises>
int CallCommand(lua_State* lua) {
  const int count = std::max(lua_gettop(lua), 1);
  Spend(lua, count);
  std::vector<std::string_view> words;
  words.reserve(static_cast<std::size_t>(count));
  for (int place = 1; place <= count; ++place) {
    // In the Lua of Redis 3000 / 2 is "1500", here it would be "1500.0".
    int whole = 0;
    const lua_Integer number =
        lua_type(lua, place) == LUA_TNUMBER ? lua_tointegerx(lua, place, &whole) : 0;
    if (whole != 0) {
      lua_pushinteger(lua, number);
      lua_replace(lua, place);
    }
    luaL_checkstring(lua, place);
    words.push_back(TextAt(lua, place));
    Spend(lua, std::count(words.back().begin(), words.back().end(), '#'));  // each may part a key
  }
  const Value answer = (*BudgetOf(lua).call)(words);
  Push(lua, answer);
  return kRaises && answer.failed() ? lua_error(lua) : 1;
}

// Of the table on top.
std::optional<std::string> FieldOf(lua_State* lua, const char* name) {
  std::optional<std::string> text;
  lua_pushstring(lua, name);
  if (lua_rawget(lua, -2) == LUA_TSTRING) {
    text = TextAt(lua, -1);
  }
  lua_pop(lua, 1);
  return text;
}

// What is on top, as Redis converts it.
Value AnswerOf(lua_State* lua, int depth) {  // NOLINT(misc-no-recursion)
  if (lua_type(lua, -1) == LUA_TNUMBER) {
    const double number = lua_tonumber(lua, -1);
    return Value::Integer(lua_isinteger(lua, -1) != 0           ? lua_tointeger(lua, -1)
                          : number > -0x1p63 && number < 0x1p63 ? static_cast<std::int64_t>(number)
                                                                : INT64_MIN);
  }
  if (lua_type(lua, -1) == LUA_TSTRING) {
    return Value::Bytes(TextAt(lua, -1));
  }
  if (lua_type(lua, -1) != LUA_TTABLE) {
    return lua_type(lua, -1) == LUA_TBOOLEAN && lua_toboolean(lua, -1) != 0 ? Value::Integer(1)
                                                                            : Value();
  }
  if (const auto error = FieldOf(lua, "err")) {
    return Value::Error(error->find(' ') == std::string::npos ? "ERR " + *error : *error);
  }
  if (const auto status = FieldOf(lua, "ok")) {
    return {Value::Is::kStatus, 0, *status};
  }
  if (depth == kDepthMax) {
    luaL_error(lua, "the answer of a lock script may be %d tables deep", kDepthMax);
  }
  Value all = Value::Array();
  for (; lua_rawgeti(lua, -1, std::ssize(all.items) + 1) != LUA_TNIL; lua_pop(lua, 1)) {
    all.items.push_back(AnswerOf(lua, depth + 1));
    Spend(lua, 4 + std::ssize(all.items.back().text) / 16);
  }
  lua_pop(lua, 1);
  return all;
}

void SetList(lua_State* lua, const char* name, Words words) {
  lua_createtable(lua, static_cast<int>(words.size()), 0);
  for (lua_Integer place = 0; const std::string_view word : words) {
    lua_pushlstring(lua, word.data(), word.size());
    lua_rawseti(lua, -2, ++place);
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
  lua_gc(lua_, LUA_GCSTOP);  // it collects between scripts, so that each has the same room
  const auto failure = Protected([this] {
    for (const luaL_Reg& library : {luaL_Reg{"_G", luaopen_base},
                                    {"math", luaopen_math},
                                    {"string", luaopen_string},
                                    {"table", luaopen_table}}) {
      luaL_requiref(lua_, library.name, library.func, 1);
    }
    LoadChunk(lua_, kPrelude, "t");
    lua_pushcfunction(lua_, CallCommand<true>);
    lua_pushcfunction(lua_, CallCommand<false>);
    lua_pushcfunction(lua_, Try);
    const lua_CFunction spend = [](lua_State* lua) {
      Spend(lua, luaL_checkinteger(lua, 1));
      return 0;
    };
    lua_pushcfunction(lua_, spend);
    lua_call(lua_, 4, 2);
    lua_rawseti(lua_, LUA_REGISTRYINDEX, kGlobals);
    lua_rawseti(lua_, LUA_REGISTRYINDEX, kSealed);
  });
  HF_CHECK(!failure.has_value(), "the prelude of scripts runs");
}

Sandbox::~Sandbox() {
  lua_close(lua_);
}

std::optional<std::string> Sandbox::Protected(const std::function<void()>& work) {
  budget_ = {kStepsMax, kBytesMax};
  lua_sethook(
      lua_, [](lua_State* lua, lua_Debug* /*where*/) { Spend(lua, kStepsAtOnce); }, LUA_MASKCOUNT,
      kStepsAtOnce);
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
        "a lock script may use 1 MiB of memory: 64 KiB for a table or its stack, 2.5 KB for a "
        "string";
  } else if (status != LUA_OK) {
    failure =
        lua_type(lua_, -1) == LUA_TSTRING ? TextAt(lua_, -1) : "the script has raised an error";
  }
  lua_settop(lua_, 0);
  budget_.steps -= static_cast<std::int64_t>((kBytesMax - budget_.bytes) / kBytesOfAStep);
  if (lua_gc(lua_, LUA_GCCOUNT) > kGarbageKibMax) {
    budget_.bytes = kBytesMax;
    lua_gc(lua_, LUA_GCCOLLECT);
  }
  return failure;
}

Result<std::string> Sandbox::Compile(std::string_view text) {
  std::string code;
  const auto failure =
      text.size() > core::kScriptBytesMax ? "a lock script has at most 16 KiB" : Protected([&] {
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

// A function has nothing that a run could change but its globals, which each run sets.
void Sandbox::PushFunction(const std::string& code) {
  if (const auto* kept = std::find(loaded_.begin(), loaded_.end(), code); kept != loaded_.end()) {
    lua_rawgeti(lua_, LUA_REGISTRYINDEX, kFirstLoaded + (kept - loaded_.begin()));
    return;
  }
  LoadChunk(lua_, code, "b");
  if (code.size() <= kLoadedBytesMax) {
    const std::size_t place = next_loaded_++ % loaded_.size();
    lua_pushvalue(lua_, -1);
    lua_rawseti(lua_, LUA_REGISTRYINDEX, kFirstLoaded + static_cast<lua_Integer>(place));
    loaded_.at(place) = code;
  }
}

Value Sandbox::Run(const std::string& code, Words keys, Words arguments, const Call& call,
                   std::int64_t& steps) {
  const std::int64_t granted = std::min<std::int64_t>(steps, kStepsMax);
  Value answer;
  const auto failure = Protected([&] {
    budget_.call = &call;
    budget_.steps = granted;
    Spend(lua_, kStepsToBegin);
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
    set_globals();  // else what the script has put there would stay in memory
    if (status != LUA_OK && (lua_type(lua_, -1) != LUA_TTABLE || !FieldOf(lua_, "err"))) {
      lua_error(lua_);
    }
    answer = AnswerOf(lua_, 0);
  });
  steps -= granted - budget_.steps;
  return failure.has_value() ? Value::Error("ERR " + *failure) : answer;
}

}  // namespace holdfast::redis_locks
