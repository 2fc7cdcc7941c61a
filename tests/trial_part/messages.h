// The messages of a minimal but complete part. A tally is incremented and read, and is forgotten
// when nobody has incremented it for a while.
#pragma once

#include <cstdint>
#include <string>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/facts.h"
#include "service/core/terms.h"

namespace holdfast::core {

struct CountUp {
  static constexpr CommandFacts kFacts{.name = "count_up",
                                       .at_agent = AtAgent::kForward,
                                       .caller_holds = Held::kNothing,
                                       .takes_space = true};
  std::string tally;
  std::uint64_t by = 1;

  const std::string* Subject() const { return &tally; }
};

struct DropTally {
  static constexpr CommandFacts kFacts{
      .name = "drop_tally", .at_agent = AtAgent::kForward, .caller_holds = Held::kNothing};
  std::string tally;
  std::string reason = {};  // This stands for a field that came with a later release.

  std::uint32_t AddedFieldsLevel() const { return reason.empty() ? 0 : 9; }
  const std::string* Subject() const { return &tally; }
};

struct Counted {
  std::uint64_t sum = 0;

  bool Succeeded() const { return true; }
};

struct ReadTally {
  static constexpr QueryFacts kFacts{.name = "read_tally", .at_agent = AtAgent::kForward};
  std::string name_space;
  std::string tally;

  const std::string* Subject() const { return &tally; }
};

struct TallyView {
  std::uint64_t sum = 0;
};

Status Check(const CountUp& command);
Status Check(const DropTally& command);
Status Check(const ReadTally& query);

struct TallyMessages {
  static constexpr std::uint32_t kPart = 10;
  static constexpr std::uint32_t kFirstLevel = 8;
  using Commands = Tagged<Tag<2561, CountUp>, Tag<2562, DropTally>>;
  using Outcomes = Tagged<Tag<2561, Counted>>;
  using Queries = Tagged<Tag<2561, ReadTally>>;
  using Views = Tagged<Tag<2561, TallyView>>;

  static constexpr auto kForgotten = PartKind<EventKind>(kPart, 1);
  static const char* EventName(EventKind kind) {
    return kind == kForgotten ? "TALLY_FORGOTTEN" : nullptr;
  }
};

}  // namespace holdfast::core
