// A store in memory for tests, and short words for what they ask of it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include <gtest/gtest.h>

#include "dynamodb/expression/parse.h"
#include "dynamodb/items/store.h"
#include "dynamodb/keyspace/memory_keyspace.h"

namespace holdfast::items {

inline expression::Condition Parsed(const std::string& text, values::Map values = {}) {
  expression::Substitutions substitutions({}, std::move(values));
  auto condition = expression::ParseCondition("ConditionExpression", text, substitutions);
  EXPECT_TRUE(condition.ok()) << text;
  return condition.ok() ? std::move(*condition) : expression::Condition();
}

inline expression::Update ParsedUpdate(const std::string& text, values::Map values = {},
                                       std::map<std::string, std::string> names = {}) {
  expression::Substitutions substitutions(std::move(names), std::move(values));
  auto update = expression::ParseUpdate(text, substitutions);
  EXPECT_TRUE(update.ok()) << text;
  return update.ok() ? std::move(*update) : expression::Update();
}

// The answer that a test expects, or a failure and an empty one.
template <typename T>
T Good(Answer<T> answer) {
  if (const auto* refused = std::get_if<Refused>(&answer)) {
    ADD_FAILURE() << refused->message;
    return T{};
  }
  return std::get<T>(std::move(answer));
}
template <typename T>
Refused Bad(Answer<T> answer) {
  if (std::holds_alternative<T>(answer)) {
    ADD_FAILURE() << "it was not refused";
    return {};
  }
  return std::get<Refused>(std::move(answer));
}

constexpr WallTime kNoon{Seconds(1'800'000'000)};

class StoreTest : public ::testing::Test {
 protected:
  StoreTest() { Open(); }

  void Open() {
    auto opened = Store::Open(*keyspace_);
    ASSERT_TRUE(opened.ok()) << opened.error().message;
    store_ = std::move(*opened);
  }
  // As after a crash: only what was committed is there.
  void Reopen() {
    store_.reset();
    Open();
  }

  void Make(Table table) {
    Good(store_->CreateTable(std::move(table), kNoon));
    Commit();
  }
  void Commit() {
    const Status committed = store_->Commit();
    ASSERT_TRUE(committed.ok()) << committed.error().message;
  }
  void DoChores(WallTime now = kNoon) {
    while (store_->DoChores(now, 10)) {
      Commit();
    }
    Commit();
  }
  void PutItem(const std::string& table, values::Map item) {
    Good(store_->Write(Put{table, std::move(item), {}}));
  }
  std::optional<values::Map> GetItem(const std::string& table, values::Map key) {
    return Good(store_->Read().Find(Get{table, std::move(key), true})).item;
  }

  std::unique_ptr<keyspace::Keyspace> keyspace_ = keyspace::MakeMemoryKeyspace();
  std::unique_ptr<Store> store_;
};

// "t" has the key p, "s" the keys p and n.
inline Table TableWith(std::string name, std::optional<KeyPart> sort = {}) {
  Table table;
  table.name = std::move(name);
  table.key = {{"p", values::Type::kString}, std::move(sort)};
  return table;
}

}  // namespace holdfast::items
