// A test fixture with a store in memory, and helpers for building requests and checking outcomes.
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

inline expression::Condition ParsedCondition(const std::string& text, values::Map values = {}) {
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

// Returns the result, or fails the test and returns an empty one.
template <typename T>
T ExpectOk(Outcome<T> outcome) {
  if (const auto* failure = std::get_if<Failure>(&outcome)) {
    ADD_FAILURE() << failure->message;
    return T{};
  }
  return std::get<T>(std::move(outcome));
}
template <typename T>
Failure ExpectFailure(Outcome<T> outcome) {
  if (std::holds_alternative<T>(outcome)) {
    ADD_FAILURE() << "the request succeeded unexpectedly";
    return {};
  }
  return std::get<Failure>(std::move(outcome));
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
  // Simulates a crash, which only committed writes survive.
  void Reopen() {
    store_.reset();
    Open();
  }

  void AddTable(Table table) {
    ExpectOk(store_->CreateTable(std::move(table), kNoon));
    Commit();
  }
  void Commit() {
    const Status committed = store_->Commit();
    ASSERT_TRUE(committed.ok()) << committed.error().message;
  }
  void RunMaintenance(WallTime now = kNoon) {
    while (store_->RunMaintenance(now, 10)) {
      Commit();
    }
    Commit();
  }
  void PutItem(const std::string& table, values::Map item) {
    ExpectOk(store_->Write(Put{table, std::move(item), {}}, kNoon));
  }
  std::optional<values::Map> GetItem(const std::string& table, values::Map key) {
    return ExpectOk(store_->Read().Find(Get{table, std::move(key), true})).item;
  }

  std::unique_ptr<keyspace::Keyspace> keyspace_ = keyspace::MakeMemoryKeyspace();
  std::unique_ptr<Store> store_;
};

// Returns a table with the string partition key "p" and the given sort key.
inline Table TableWith(std::string name, std::optional<KeyPart> sort = {}) {
  Table table;
  table.name = std::move(name);
  table.key.partition = {{"p", values::Type::kString}};
  if (sort.has_value()) {
    table.key.sort = {*std::move(sort)};
  }
  return table;
}

}  // namespace holdfast::items
