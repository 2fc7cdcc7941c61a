// Reads the parser's output directly, because every decision would pay for a tree of copies.
#include "service/front/http/limit_body.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include <fmt/format.h>
#include <simdjson.h>

#include "common/base/limit_key.h"
#include "common/base/value_text.h"
#include "common/json/reader/document.h"

namespace holdfast::http {
namespace {

using simdjson::dom::element;

// An error repeats the name of an unknown field only up to this length.
constexpr std::size_t kEchoedNameMax = 64;

// The members of the body, or of one of its prices. If a name is repeated, the last value counts.
struct Members {
  using Value = std::optional<element>;

  Value pool, key, cost, action, window, hash_key;
  // Only the body has these.
  Value name_space, prices, wait;
};

Members::Value* FindMember(std::string_view name, bool is_body, Members& members) {
  using Known = std::pair<std::string_view, Members::Value Members::*>;
  static constexpr std::array kKnown{Known{"pool", &Members::pool},
                                     Known{"key", &Members::key},
                                     Known{"cost", &Members::cost},
                                     Known{"action", &Members::action},
                                     Known{"window", &Members::window},
                                     Known{"hash_key", &Members::hash_key},
                                     Known{"namespace", &Members::name_space},
                                     Known{"prices", &Members::prices},
                                     Known{"wait", &Members::wait}};
  const auto* const end = kKnown.end() - (is_body ? 0 : 3);
  const auto* const found =
      std::find_if(kKnown.begin(), end, [name](const Known& known) { return known.first == name; });
  return found == end ? nullptr : &(members.*found->second);
}

Error WrongType(const std::string& name, const char* type) {
  return InvalidArgument(name, type, "the " + name + " has the wrong type");
}

Status CheckTypes(const Members& members) {
  if (members.action && !members.action->is_string()) {
    return WrongType("action", "a string");
  }
  if (members.cost && !members.cost->is_number()) {
    return WrongType("cost", "a number");
  }
  if (members.hash_key && !members.hash_key->is_bool()) {
    return WrongType("hash_key", "true or false");
  }
  // The parser rounds any other number, so two keys could end up in one bucket.
  if (members.key && !members.key->is_string() && !members.key->is_int64() &&
      !members.key->is_uint64()) {
    return WrongType("key", "a string, or an integer of at most 64 bits");
  }
  if (members.name_space && !members.name_space->is_string()) {
    return WrongType("namespace", "a string");
  }
  if (members.pool && !members.pool->is_string()) {
    return WrongType("pool", "a string");
  }
  if (members.wait && !members.wait->is_string()) {
    return WrongType("wait", "a string such as \"30s\"");
  }
  if (members.window && !members.window->is_int64()) {
    return WrongType("window", "an integer");
  }
  return {};
}

Error UnknownField(std::string_view name, bool is_body) {
  const std::string echo = name.size() <= kEchoedNameMax ? ": " + std::string(name) : "";
  return is_body ? InvalidArgument("body",
                                   "only the fields pool, key, cost, action, window, hash_key, "
                                   "prices, wait and namespace",
                                   "the body has an unknown field" + echo)
                 : InvalidArgument("prices",
                                   "only the fields pool, key, cost, action, window and hash_key",
                                   "the price has an unknown field" + echo);
}

Status ReadMembers(simdjson::dom::object object, bool is_body, Members& members) {
  std::optional<std::string_view> unknown;
  for (const simdjson::dom::key_value_pair member : object) {
    if (Members::Value* value = FindMember(member.key, is_body, members)) {
      *value = member.value;
    } else if (!unknown.has_value()) {
      unknown = member.key;
    }
  }
  Status typed = CheckTypes(members);
  if (typed.ok() && unknown.has_value()) {
    return UnknownField(*unknown, is_body);
  }
  return typed;
}

// An absent string is empty, and then has its default.
std::string_view TextOf(const Members::Value& value) {
  return value ? value->get_string().value_unsafe() : std::string_view();
}

// A fraction gets the shortest text that has its value, which is usually what the client wrote.
std::string NumberText(element number) {
  if (number.is_uint64()) {
    return fmt::format_int(number.get_uint64().value_unsafe()).str();
  }
  return number.is_int64() ? fmt::format_int(number.get_int64().value_unsafe()).str()
                           : fmt::to_string(number.get_double().value_unsafe());
}

Status AddPrice(const Members& members, Duration wait, LimitRequest& request) {
  std::string made_key;
  std::string_view key;
  if (members.key && !members.key->is_string()) {
    key = made_key = NumberText(*members.key);
  } else {
    key = TextOf(members.key);
  }
  if (members.hash_key && members.hash_key->get_bool().value_unsafe() && !key.empty()) {
    key = made_key = HashedKey(key);
  }
  Result<limits::Price> price = limits::ParsePrice(
      TextOf(members.pool), key, members.cost ? NumberText(*members.cost) : std::string(),
      TextOf(members.action));
  if (!price.ok()) {
    return price.error();
  }
  price->wait = wait;
  if (members.window) {
    price->window = members.window->get_int64().value_unsafe();
  }
  request.prices.push_back(std::move(*price));
  return limits::CheckWaitAndWindow(request.prices.back());
}

Status AddListedPrices(const Members& body, Duration wait, LimitRequest& request) {
  if (body.pool || body.key || body.cost || body.action || body.window || body.hash_key) {
    return InvalidArgument("prices", "either prices or the fields of one price",
                           "with prices, each price has its own pool, key, cost, action, window "
                           "and hash_key");
  }
  const auto list_error = [](const char* message) {
    return InvalidArgument("prices", fmt::format("a list of 1 to {} objects", limits::kPricesMax),
                           message);
  };
  simdjson::dom::array list;
  if (body.prices->get(list) != simdjson::SUCCESS) {
    return list_error("prices is not a list");
  }
  if (list.size() == 0 || list.size() > limits::kPricesMax) {
    return list_error(list.size() == 0 ? "the list of prices is empty" : "too many prices");
  }
  request.lists_prices = true;
  request.prices.reserve(list.size());
  for (const element listed : list) {
    simdjson::dom::object object;
    if (listed.get(object) != simdjson::SUCCESS) {
      return list_error("a price is not an object");
    }
    const std::size_t index = request.prices.size();
    Members members;
    Status status = ReadMembers(object, /*is_body=*/false, members);
    if (status.ok()) {
      status = AddPrice(members, wait, request);
    }
    if (!status.ok()) {
      Error error = status.error();
      error.message = fmt::format("prices[{}]: {}", index, error.message);
      return error;
    }
  }
  return {};
}

}  // namespace

Status ReadAllowBody(std::string_view body, LimitRequest& request) {
  element root;
  simdjson::dom::object object;
  // A client in C may send the zero byte that ends its string.
  if (!json::ParseDocumentLeniently(body.substr(0, body.find('\0')), root).ok() ||
      root.get(object) != simdjson::SUCCESS) {
    return InvalidArgument("body", "a JSON object", "the body is not a JSON object");
  }
  Members members;
  if (Status status = ReadMembers(object, /*is_body=*/true, members); !status.ok()) {
    return status;
  }
  const std::optional<Duration> wait =
      members.wait ? ParseDuration(TextOf(members.wait)) : Duration::zero();
  if (!wait.has_value()) {
    return InvalidArgument("wait", "a duration such as \"30s\" or \"0.25s\"",
                           "the wait is not a duration");
  }
  if (members.name_space) {
    request.name_space = TextOf(members.name_space);
  }
  return members.prices ? AddListedPrices(members, *wait, request)
                        : AddPrice(members, *wait, request);
}

}  // namespace holdfast::http
