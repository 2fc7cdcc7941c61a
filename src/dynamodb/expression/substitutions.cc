// Validates the placeholders of a request and tracks which of them are used.
#include "dynamodb/expression/substitutions.h"

#include <algorithm>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "dynamodb/expression/errors.h"
#include "dynamodb/values/limits.h"

namespace holdfast::expression {
namespace {

constexpr const char* kNames = "ExpressionAttributeNames";
constexpr const char* kValues = "ExpressionAttributeValues";
constexpr std::size_t kPlaceholderBytesMax = 255;

bool IsPlaceholder(std::string_view key, char mark) {
  return key.size() > 1 && key.front() == mark &&
         std::all_of(key.begin() + 1, key.end(), [](char c) {
           return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                  c == '_';
         });
}

Status CheckPlaceholder(const char* parameter, std::string_view key, char mark) {
  if (key.size() > kPlaceholderBytesMax) {
    return ValidationError(
        fmt::format("{} contains invalid key: The expression attribute map contains a key that is "
                    "too long; size of key: {}",
                    parameter, key.size()));
  }
  if (!IsPlaceholder(key, mark)) {
    return ValidationError(
        fmt::format("{} contains invalid key: Syntax error; key: \"{}\"", parameter, key));
  }
  return {};
}

Status CheckName(std::string_view key, std::string_view name) {
  if (name.empty()) {
    return ValidationError(
        fmt::format("{} contains invalid value: Empty attribute name for key {}", kNames, key));
  }
  if (name.size() > values::kNameBytesMax) {
    return ValidationError(fmt::format("{} for key {}", values::kNameTooLarge, key));
  }
  return {};
}

}  // namespace

Status Substitutions::Check() const {
  for (const auto& [key, name] : names_) {
    Status status = CheckPlaceholder(kNames, key, '#');
    if (status) {
      status = CheckName(key, name);
    }
    if (!status) {
      return status;
    }
  }
  for (const values::Attribute& value : values_) {
    if (const Status status = CheckPlaceholder(kValues, value.name, ':'); !status) {
      return status;
    }
  }
  return {};
}

const std::string* Substitutions::Name(std::string_view placeholder) {
  const auto name = names_.find(std::string(placeholder));
  if (name == names_.end()) {
    return nullptr;
  }
  Use(placeholder, name->second.size());
  return &name->second;
}

const values::Value* Substitutions::Value(std::string_view placeholder) {
  const values::Value* const value = std::as_const(values_).Find(placeholder);
  if (value != nullptr) {
    const std::size_t memory = values::SizeOf(*value) + values::MemberMemoryOf(*value);
    value_memory_ += memory;
    Use(placeholder, memory);
  }
  return value;
}

void Substitutions::Use(std::string_view placeholder, std::size_t memory) {
  if (used_.find(placeholder) == used_.end()) {
    used_.emplace(placeholder);
  } else {
    repeated_memory_ += memory;
  }
}

Status Substitutions::CheckAllUsed() const {
  const auto check = [this](const char* parameter, const auto& defined, auto key_of) -> Status {
    std::vector<std::string_view> unused;
    for (const auto& one : defined) {
      if (used_.find(key_of(one)) == used_.end()) {
        unused.push_back(key_of(one));
      }
    }
    if (unused.empty()) {
      return {};
    }
    return ValidationError(fmt::format("Value provided in {} unused in expressions: keys: {{{}}}",
                                       parameter, fmt::join(unused, ", ")));
  };
  const Status status =
      check(kNames, names_, [](const auto& one) { return std::string_view(one.first); });
  return status
             ? check(kValues, values_, [](const auto& one) { return std::string_view(one.name); })
             : status;
}

}  // namespace holdfast::expression
