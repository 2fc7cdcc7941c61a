// Tests the limits on the attribute names in the definition of an index.
#include <memory>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "dynamodb/items/schema.h"
#include "dynamodb/protocol/test_service.h"

namespace holdfast::dynamodb {
namespace {

class IndexLimits : public ServiceFixture {
 protected:
  using Names = std::vector<std::string>;

  IndexLimits() { MakeTables(); }

  // Returns a name of 128 characters and 256 bytes.
  static std::string MakeWideName() { return fmt::format("{}", fmt::join(Names(128, "é"), "")); }

  static std::string DefineIndex(const Names& included, const std::string& key = "p",
                                 const std::string& name = "added") {
    return fmt::format(
        R"({{"IndexName":"{}","KeySchema":[{{"AttributeName":"{}","KeyType":"HASH"}}],)"
        R"("Projection":{{"ProjectionType":{}}}}})",
        name, key,
        included.empty()
            ? R"("ALL")"
            : fmt::format(R"("INCLUDE","NonKeyAttributes":["{}"])", fmt::join(included, "\",\"")));
  }

  // These two return the error's message, or an empty string after a success.
  std::string CreateWith(const std::string& indexes, const std::string& key = "p") {
    return GetError(Send(
        "CreateTable",
        fmt::format(R"({{"TableName":"new","BillingMode":"PAY_PER_REQUEST",)"
                    R"("KeySchema":[{{"AttributeName":"{0}","KeyType":"HASH"}}],)"
                    R"("AttributeDefinitions":[{{"AttributeName":"{0}","AttributeType":"S"}}],)"
                    R"("GlobalSecondaryIndexes":[{1}]}})",
                    key, indexes)));
  }
  std::string AddTo(const std::string& table, const std::string& index,
                    const std::string& key = "p") {
    return GetError(Send(
        "UpdateTable",
        fmt::format(R"({{"TableName":"{}","GlobalSecondaryIndexUpdates":[{{"Create":{}}}],)"
                    R"("AttributeDefinitions":[{{"AttributeName":"{}","AttributeType":"S"}}]}})",
                    table, index, key)));
  }

 private:
  static std::string GetError(const ApiResponse& response) {
    return response.status == 200 ? "" : FormatResponse(response);
  }
};

TEST_F(IndexLimits, AProjectedNameHas1To255Bytes) {
  for (const std::string& name : {std::string(), std::string(256, 'n'), MakeWideName()}) {
    const std::string index = DefineIndex({"a", name});
    for (const std::string& error : {CreateWith(index), AddTo("t01", index)}) {
      EXPECT_THAT(error, ::testing::EndsWith(
                             ".projection.nonKeyAttributes' failed to satisfy constraint: Member "
                             "must satisfy constraint: [Member must have length less than or equal "
                             "to 255, Member must have length greater than or equal to 1]"));
    }
  }
  EXPECT_EQ(CreateWith(DefineIndex({"a", std::string(255, 'n')})), "");
}

TEST_F(IndexLimits, TheNameOfAKeyHasAtMost255Bytes) {
  const std::string wide = MakeWideName();
  const std::string index = DefineIndex({}, wide);
  for (const std::string& error : {CreateWith(index, wide), AddTo("t01", index, wide)}) {
    EXPECT_THAT(error, ::testing::EndsWith("exceeds 255 bytes for index: added"));
  }
  const std::string longest(255, 'k');
  EXPECT_EQ(AddTo("t01", DefineIndex({}, longest), longest), "");
}

TEST_F(IndexLimits, ATableProjectsAtMost100Names) {
  Names twenty;
  for (char name = 'A'; twenty.size() < 20; ++name) {
    twenty.emplace_back(1, name);
  }
  Names indexes;
  for (const char* name : {"one", "two", "three", "four", "five"}) {
    indexes.push_back(DefineIndex(twenty, "p", name));
  }
  const std::string full = fmt::format("{}", fmt::join(indexes, ","));
  const auto too_many = ::testing::EndsWith("limit of 100, number of projected attributes:101");
  EXPECT_THAT(CreateWith(full + "," + DefineIndex({"A"})), too_many);
  EXPECT_EQ(CreateWith(full), "");
  EXPECT_THAT(AddTo("new", DefineIndex({"A"})), too_many);
}

TEST_F(IndexLimits, AStoredTableMayExceedThem) {
  items::Table old = *store_->Read().FindTable("s01");
  old.name = "old";
  old.indexes.back().projection = items::ProjectionType::kInclude;
  old.indexes.back().included = Names(101, std::string(256, 'n'));
  AddTable(old);
  Commit();
  Reopen();
  service_ = std::make_unique<Service>(*store_, Service::Options{});
  EXPECT_EQ(store_->Read().FindTable("old")->indexes.back().included, old.indexes.back().included);
  EXPECT_EQ(AddTo("old", DefineIndex({})), "");
}

TEST_F(IndexLimits, AVectorIndexIsRefusedRatherThanDropped) {
  Check(R"(
CreateTable {"TableName":"new","BillingMode":"PAY_PER_REQUEST","VectorIndexes":[{"IndexName":"near"}],
  "KeySchema":[{"AttributeName":"p","KeyType":"HASH"}],
  "AttributeDefinitions":[{"AttributeName":"p","AttributeType":"S"}]}
! ValidationException: One or more parameter values were invalid: This server has no vector search:
  VectorIndexes is not supported
UpdateTable {"TableName":"t01","VectorIndexUpdates":[{"Delete":{"IndexName":"near"}}]}
! ValidationException: One or more parameter values were invalid: This server has no vector search:
  VectorIndexUpdates is not supported
)");
}

}  // namespace
}  // namespace holdfast::dynamodb
