// Short constructors of values, for the tests of expressions.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "dynamodb/expression/parse.h"
#include "dynamodb/values/value.h"

namespace holdfast::expression {

using values::Value;

inline Value S(std::string text) {
  return values::String(std::move(text));
}
inline Value N(std::string_view text) {
  return {std::get<values::Decimal>(values::Decimal::Parse(text))};
}
inline Value B(std::string bytes) {
  return {values::Binary{std::move(bytes)}};
}
inline Value L(std::vector<Value> items) {
  return {std::move(items)};
}
inline Value M(values::Map map) {
  return {std::move(map)};
}
inline Value Bool(bool value) {
  return {value};
}
inline Value NullValue() {
  return {values::Null{}};
}
inline Value Strings(std::vector<std::string> members) {
  values::SortMembers(members);
  return {values::StringSet{std::move(members)}};
}
inline Value Binaries(std::vector<std::string> members) {
  values::SortMembers(members);
  return {values::BinarySet{std::move(members)}};
}
inline Value Numbers(const std::vector<std::string_view>& texts) {
  values::NumberSet set;
  for (const std::string_view text : texts) {
    set.members.push_back(std::get<values::Decimal>(values::Decimal::Parse(text)));
  }
  values::SortMembers(set.members);
  return {std::move(set)};
}

inline std::string Repeat(std::string_view text, int times) {
  std::string repeated;
  for (int i = 0; i < times; ++i) {
    repeated += text;
  }
  return repeated;
}

// Returns "OK" or the error message.
template <typename T>
std::string Outcome(const Result<T>& result) {
  return result ? "OK" : result.error().message;
}

}  // namespace holdfast::expression
