// Fuzz target: parsing any text gives an expression or an error message, and each parsed expression
// can be evaluated.
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "dynamodb/expression/parse.h"

namespace {

namespace expression = holdfast::expression;
namespace values = holdfast::values;

void RequireMessage(const holdfast::Error& error) {
  if (error.code != holdfast::ErrorCode::kInvalidArgument || error.message.empty()) {
    std::abort();
  }
}

expression::Substitutions Defined() {
  return {{{"#a", "a"}, {"#b", "b.c"}},
          {{":s", values::String("S")},
           {":n", values::Number(1)},
           {":l", {values::List{values::Number(2)}}},
           {":t", {values::StringSet{{"a", "b"}}}}}};
}

const values::Map& Item() {
  static const values::Map item = {
      {"a", {values::Map{{"a", values::Number(1)}, {"b", values::String("b")}}}},
      {"b", {values::List{values::String("x"), {values::StringSet{{"a"}}}}}},
      {"c", values::Number(5)}};
  return item;
}

void Parse(std::string_view text) {
  expression::Substitutions substitutions = Defined();
  for (const char* const parameter : {"ConditionExpression", "KeyConditionExpression"}) {
    const auto condition = expression::ParseCondition(parameter, text, substitutions);
    if (!condition) {
      RequireMessage(condition.error());
      continue;
    }
    expression::Matches(*condition, Item());
    expression::ForEachPath(*condition, [](const expression::Path& /*path*/) {});
    if (const auto range = expression::ToKeyRange(*condition, {{"a"}, {"b"}}); !range) {
      RequireMessage(range.error());
    }
  }
  if (const auto paths = expression::ParseProjection(text, substitutions)) {
    expression::Project(Item(), *paths);
  } else {
    RequireMessage(paths.error());
  }
  const auto update = expression::ParseUpdate(text, substitutions);
  if (!update) {
    RequireMessage(update.error());
    return;
  }
  values::Map item = Item();
  if (const auto status = expression::Apply(*update, item); !status) {
    RequireMessage(status.error());
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Parse({reinterpret_cast<const char*>(data), size});
  return 0;
}
