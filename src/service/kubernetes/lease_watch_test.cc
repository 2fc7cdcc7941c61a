#include "service/kubernetes/lease_watch.h"

#include <gtest/gtest.h>

#include "service/kubernetes/testing/sample_requests.h"

namespace holdfast::kubernetes {
namespace {

using Kind = core::LeaseChange::Kind;

class LeaseWatchTest : public testing::Test {
 protected:
  void Start(std::string_view query) {
    watch_.emplace(std::get<ApiRequest>(ReadRequest(SampleRequest("GET", query))), BootTime{});
  }
  // Replies to the next query, and returns the types of the events that follow.
  std::string Reply(core::View view) {
    LeaseWatch& watch = watch_.value();
    watch.OnTick(BootTime{});
    query_ = std::get<core::Query>(watch.NextQuery().value());
    EXPECT_FALSE(watch.NextQuery().has_value());
    const engine::Reply reply{1, std::move(view)};
    EXPECT_TRUE(watch.OnReply(reply, WallTime{}).ok());
    const std::string events = watch.TakeEvents();
    constexpr std::string_view kStart = R"({"type":")";
    std::string types;
    for (std::size_t at = 0; at < events.size(); at = events.find('\n', at) + 1) {
      at += kStart.size();
      types += events.substr(at, events.find('"', at) - at) + ' ';
    }
    return types;
  }
  std::uint64_t AskedAfter() const { return std::get<core::ReadLeaseChanges>(query_).after; }
  static core::LeaseObject ObjectOf(const char* name, std::uint64_t version,
                                    const char* labels = "") {
    return {
        .name_space = "default", .name = name, .version = version, .content = {.labels = labels}};
  }

  std::optional<LeaseWatch> watch_;
  core::Query query_;
};

TEST_F(LeaseWatchTest, ListsInPagesAndThenSendsOnlyNewerChanges) {
  Start("?watch=true&sendInitialEvents=true");
  EXPECT_EQ(Reply(core::LeasesView{{ObjectOf("a", 4)}, true, 10}), "ADDED ");
  EXPECT_EQ(Reply(core::LeasesView{{ObjectOf("b", 14)}, false, 16}), "ADDED BOOKMARK ");
  EXPECT_EQ(std::get<core::ReadLeases>(query_).after_name, "a");
  EXPECT_EQ(Reply(core::LeaseChangesView{.changes = {{Kind::kModified, ObjectOf("b", 12)},
                                                     {Kind::kModified, ObjectOf("b", 14)},
                                                     {Kind::kDeleted, ObjectOf("a", 16)},
                                                     {Kind::kModified, ObjectOf("b", 18)}},
                                         .version = 20}),
            "DELETED MODIFIED ");
  EXPECT_EQ(AskedAfter(), 10U);
  EXPECT_EQ(Reply(core::LeaseChangesView{.version = 20}), "");
  EXPECT_EQ(AskedAfter(), 20U);
}

TEST_F(LeaseWatchTest, AChangeOfLabelsAddsAndDeletes) {
  Start("?watch=true&resourceVersion=4&labelSelector=app");
  const core::LeaseChangesView view{.changes = {{Kind::kAdded, ObjectOf("a", 6)},
                                                {Kind::kModified, ObjectOf("a", 8, "app=x,"), ""},
                                                {Kind::kModified, ObjectOf("a", 10, "app=x,")},
                                                {Kind::kModified, ObjectOf("a", 12), "app=x,"}}};
  EXPECT_EQ(Reply(view), "ADDED MODIFIED DELETED ");
}

TEST_F(LeaseWatchTest, ALockWithoutAnObjectComesAndGoes) {
  Start("?watch=true&fieldSelector=metadata.name=a");
  core::LeaseObject lock = ObjectOf("a", 5);
  EXPECT_EQ(Reply(core::LeasesView{{lock}, false, 5}), "ADDED ");
  EXPECT_EQ(Reply(core::LeaseChangesView{.version = 4, .lock_without_object = lock}), "");
  ++lock.token;
  EXPECT_EQ(Reply(core::LeaseChangesView{.version = 4, .lock_without_object = lock}), "MODIFIED ");
  EXPECT_EQ(Reply(core::LeaseChangesView{.changes = {{Kind::kAdded, ObjectOf("a", 6)}}}),
            "DELETED ADDED ");
}

TEST_F(LeaseWatchTest, EndsIfChangesAreForgotten) {
  Start("?watch=true&resourceVersion=4");
  EXPECT_EQ(Reply(core::LeaseChangesView{.expired = true}), "ERROR ");
  EXPECT_TRUE(watch_.value().has_ended());
}

}  // namespace
}  // namespace holdfast::kubernetes
