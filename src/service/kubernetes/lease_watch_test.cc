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
  std::string Reply(core::View view, std::uint64_t index) {
    LeaseWatch& watch = watch_.value();
    watch.OnTick(BootTime{});
    query_ = std::get<core::Query>(watch.NextQuery().value());
    EXPECT_FALSE(watch.NextQuery().has_value());
    engine::Reply reply{1, std::move(view), index};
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
  static core::LeaseObject ObjectOf(const char* name, const char* labels = "") {
    return {.name_space = "default",
            .name = name,
            .content = {.labels = labels, .document = std::string("\x12\0", 2)}};
  }

  std::optional<LeaseWatch> watch_;
  core::Query query_;
};

TEST_F(LeaseWatchTest, ListsInPagesAndThenFollowsFromTheFirstPage) {
  Start("?watch=true&sendInitialEvents=true");
  EXPECT_EQ(Reply(core::LeasesView{{ObjectOf("a")}, true}, 10), "ADDED ");
  EXPECT_EQ(Reply(core::LeasesView{{ObjectOf("b")}, false}, 12), "ADDED BOOKMARK ");
  EXPECT_EQ(std::get<core::ReadLeases>(query_).after_name, "a");
  EXPECT_EQ(
      Reply(core::LeaseChangesView{.changes = {{Kind::kDeleted, ObjectOf("a")}}, .cut_at = 11}, 20),
      "DELETED ");
  EXPECT_EQ(AskedAfter(), 10U);
  EXPECT_EQ(Reply(core::LeaseChangesView{}, 21), "");
  EXPECT_EQ(AskedAfter(), 11U);
}

TEST_F(LeaseWatchTest, AChangeOfLabelsAddsAndDeletes) {
  Start("?watch=true&resourceVersion=5&labelSelector=app");
  const core::LeaseChangesView view{.changes = {{Kind::kAdded, ObjectOf("a")},
                                                {Kind::kModified, ObjectOf("a", "app=x,"), ""},
                                                {Kind::kModified, ObjectOf("a", "app=x,")},
                                                {Kind::kModified, ObjectOf("a"), "app=x,"}}};
  EXPECT_EQ(Reply(view, 9), "ADDED MODIFIED DELETED ");
}

TEST_F(LeaseWatchTest, ALockWithoutAnObjectComesAndGoes) {
  Start("?watch=true&fieldSelector=metadata.name=a");
  core::LeaseObject lock{.name_space = "default", .name = "a"};
  EXPECT_EQ(Reply(core::LeasesView{{lock}}, 5), "ADDED ");
  EXPECT_EQ(Reply(core::LeaseChangesView{.lock_without_object = lock}, 6), "");
  lock.uid.front() = 1;
  EXPECT_EQ(Reply(core::LeaseChangesView{.lock_without_object = lock}, 7), "DELETED ADDED ");
  EXPECT_EQ(Reply(core::LeaseChangesView{.changes = {{Kind::kAdded, ObjectOf("a")}}}, 8),
            "DELETED ADDED ");
}

TEST_F(LeaseWatchTest, EndsIfChangesAreForgottenOrTheLogIsAnother) {
  constexpr std::uint64_t kOfOtherEpoch = (std::uint64_t{1} << core::kLeaseEpochShift) + 9;
  for (const auto& [expired, index] :
       {std::pair{true, std::uint64_t{9}}, {false, 4}, {false, kOfOtherEpoch}}) {
    Start("?watch=true&resourceVersion=5");
    EXPECT_EQ(Reply(core::LeaseChangesView{.expired = expired}, index), "ERROR ");
    EXPECT_TRUE(watch_.value().has_ended());
  }
}

}  // namespace
}  // namespace holdfast::kubernetes
