// Requests at random against the simplest model that could be right: a map. After each commit and
// each crash the items are those of the model, and everything that is derived from them fits.
#include <map>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "common/base/planted.h"
#include "dynamodb/items/consistency_check.h"
#include "dynamodb/items/test_store.h"

namespace holdfast::items {
namespace {

using values::Map;
using values::Number;
using values::String;

using Model = std::map<std::string, Map>;  // by the partition key

// What one action does to the model.
struct Step {
  Action action;
  std::string key;
  std::optional<Map> after = {};
  bool succeeds = true;  // its condition holds
};

class Life {
 public:
  explicit Life(std::uint32_t seed) : random_(seed) {
    Table table = TableWith("t");
    const KeyPart x{"x", values::Type::kNumber};
    const KeyPart y{"y", values::Type::kNumber};
    table.indexes = {
        {.name = "all", .key = {x, {}}},
        {.name = "keys", .key = {x, y}, .projected = Projected::kKeysOnly},
        {.name = "some", .key = {y, {}}, .projected = Projected::kInclude, .included = {"x"}}};
    Good(store_->CreateTable(std::move(table), kNoon));
    Good(store_->ChangeTable({.table = "t", .expiry_attribute = "z"}));
    EXPECT_TRUE(store_->Commit().ok());
    store_->DoChores(kNoon, 1);
    EXPECT_TRUE(store_->Commit().ok());
  }

  // Empty, or what went wrong.
  std::string Live() {
    const int turn_of_index = Below(10);
    for (int turn = 0; turn < 10; ++turn) {
      if (turn == turn_of_index) {
        AddIndex();
      }
      for (int i = Below(6); i > 0; --i) {
        if (std::string fault = Below(2) == 0 ? RunTransaction() : RunStep(); !fault.empty()) {
          return fault;
        }
      }
      if (Below(5) == 0) {
        store_ = std::move(*Store::Open(*keyspace_));  // a crash
        model_ = committed_;
        done_ = done_committed_;
      } else if (!store_->Commit().ok()) {
        return "a commit failed";
      }
      committed_ = model_;
      done_committed_ = done_;
      if (std::string fault = Compare(); !fault.empty()) {
        return fault;
      }
      DoChores(1);
    }
    for (int i = 0; i < 20; ++i) {
      DoChores(1);
    }
    const State late = store_->Read().FindTable("t")->FindIndex("late")->state;
    return late == State::kActive ? Compare() : "an index is never filled";
  }

 private:
  // Together with a time to live, which has to be filled as well. Requests go on meanwhile.
  void AddIndex() {
    TableChange change{.table = "t", .expiry_attribute = "y"};
    change.add = Index{.name = "late", .key = {{"x", values::Type::kNumber}, {}}};
    Good(store_->ChangeTable(change));
    EXPECT_TRUE(store_->Commit().ok());
  }

  void DoChores(int limit) {
    store_->DoChores(kNoon, limit);
    EXPECT_TRUE(store_->Commit().ok());
  }

  int Below(int limit) { return static_cast<int>(random_() % static_cast<unsigned>(limit)); }

  Step AnyStep() {
    Step step{.action = Delete{}, .key = std::string(1, static_cast<char>('a' + Below(5)))};
    const auto found = model_.find(step.key);
    const bool exists = found != model_.end();
    const Map key{{"p", String(step.key)}};
    const std::string path = std::vector<std::string>{"x", "y", "z"}[random_() % 3];
    const Map value{{":v", Number(Below(4))}};
    std::optional<expression::Condition> condition;
    if (Below(4) == 0) {
      const bool wants = Below(2) == 0;
      condition = Parsed(wants ? "attribute_exists(p)" : "attribute_not_exists(p)");
      step.succeeds = wants == exists;
    }
    Map item = exists ? found->second : key;
    const int kind = Below(6);
    if (kind == 0) {
      step.action = Delete{"t", key, condition};
      return step;
    }
    if (kind == 1) {
      item.Erase(path);
      step.action = Update{"t", key, ParsedUpdate("REMOVE " + path), condition};
      step.after = exists ? std::optional(item) : std::nullopt;
      return step;
    }
    if (kind == 2) {
      item = key;
    }
    item.Set(path, *value.Find(":v"));
    if (kind == 2) {
      step.action = Put{"t", item, condition};
    } else {
      step.action = Update{"t", key, ParsedUpdate("SET #n = :v", value, {{"#n", path}}), condition};
    }
    step.after = item;
    return step;
  }

  void Take(const Step& step) {
    if (step.after.has_value()) {
      model_[step.key] = *step.after;
    } else {
      model_.erase(step.key);
    }
  }

  std::string RunStep() {
    const Step step = AnyStep();
    if (std::holds_alternative<Written>(store_->Write(step.action)) != step.succeeds) {
      return "a condition was judged wrongly";
    }
    if (step.succeeds) {
      Take(step);
    }
    return {};
  }

  // Actions on some items, sometimes a transaction that was sent before.
  std::string RunTransaction() {
    if (!sent_.empty() && Below(3) == 0) {
      const Transaction& again = sent_.back();
      if (done_.count(again.token) > 0) {
        const Answer<Transacted> answer = store_->Run(again, kNoon);
        const auto* transacted = std::get_if<Transacted>(&answer);
        return transacted != nullptr && transacted->repeated ? "" : "a token ran twice";
      }
    }
    std::map<std::string, Step> steps;
    for (int i = 1 + Below(4); i > 0; --i) {
      Step step = AnyStep();
      steps.emplace(step.key, std::move(step));
    }
    Transaction transaction{.token = std::to_string(sent_.size())};
    bool succeeds = true;
    for (const auto& [key, step] : steps) {
      transaction.actions.push_back(step.action);
      succeeds = succeeds && step.succeeds;
    }
    sent_.push_back(transaction);
    if (std::holds_alternative<Transacted>(store_->Run(transaction, kNoon)) != succeeds) {
      return "a transaction was judged wrongly";
    }
    if (succeeds) {
      done_.emplace(transaction.token, true);
      for (const auto& [key, step] : steps) {
        Take(step);
      }
    }
    return {};
  }

  std::string Compare() {
    Scan scan;
    scan.table = "t";
    Model found;
    for (const Map& item : Good(store_->Read().Find(scan)).items) {
      found[*item.Find("p")->As<std::string>()] = item;
    }
    if (found != model_) {
      return "the items are not those of the model";
    }
    const Result<Checked> checked = CheckAll(*keyspace_);
    return !checked.ok()               ? checked.error().message
           : checked->findings.empty() ? ""
                                       : checked->findings.front();
  }

  std::minstd_rand random_;
  std::unique_ptr<keyspace::Keyspace> keyspace_ = keyspace::MakeMemoryKeyspace();
  std::unique_ptr<Store> store_ = std::move(*Store::Open(*keyspace_));
  Model model_;
  Model committed_;  // what is left after a crash
  std::vector<Transaction> sent_;
  std::map<std::string, bool> done_;  // tokens
  std::map<std::string, bool> done_committed_;
};

TEST(ItemsModel, ItemsAndAllThatIsDerivedFromThem) {
  for (std::uint32_t seed = 1; seed <= 1000; ++seed) {
    ASSERT_EQ(Life(seed).Live(), "") << "seed " << seed;
  }
}

#ifdef HOLDFAST_PLANTED_BUGS
class PlantedInItems : public testing::TestWithParam<Bug> {};

TEST_P(PlantedInItems, IsFound) {
  const PlantBug bug(GetParam());
  for (std::uint32_t seed = 1; seed <= 300; ++seed) {
    if (!Life(seed).Live().empty()) {
      return;
    }
  }
  FAIL() << "not found";
}

INSTANTIATE_TEST_SUITE_P(Items, PlantedInItems,
                         testing::Values(Bug::kKeepsOldEntry, Bug::kDecidesOnCommitted,
                                         Bug::kHalfTransaction, Bug::kTokenApart));
#endif

}  // namespace
}  // namespace holdfast::items
