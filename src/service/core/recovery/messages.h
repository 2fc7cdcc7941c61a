// The commands and queries about a restore or recovery. docs/operating/backup.md describes what a
// recovery does to each kind of state.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/facts.h"
#include "service/core/terms.h"

namespace holdfast::core {

// For how long a namespace hands out nothing new, because clients may still rely on promises that
// the recovered state does not know.
struct BlockTimes {
  Duration locks{};  // No lock, Redis lock, token or session is granted.
  Duration quota{};  // No lease of a quota pool grows.

  bool operator==(const BlockTimes&) const = default;
};

struct NamespaceBlock {
  std::string name;
  BlockTimes times;
};

// The log continues from a state that may be old. Every part's OnRecovery runs. It replaces
// RecoverState, which only existing logs still contain, and it works at every feature level.
struct BeginRecovery {
  static constexpr CommandFacts kFacts{
      .name = "recover", .in_namespace = false, .engine_only = true};
  Token token_floor = 0;
  std::vector<NamespaceBlock> namespaces;
  BlockTimes others;  // For every local namespace that is not listed, also one created later.

  // The longest of all its blocks.
  Duration Longest() const;
  static const std::string* Subject() { return nullptr; }
  static const std::string* Scope() { return nullptr; }
};

// An administrator vouches that no client relies on the lost state any more.
struct LiftBlock {
  static constexpr CommandFacts kFacts{.name = "lift_block",
                                       .at_agent = AtAgent::kForward,
                                       .caller_holds = Held::kNothing,
                                       .in_namespace = false};
  std::string name;  // Empty: all namespaces, and those that are created later.
  std::string reason;

  static const std::string* Subject() { return nullptr; }
  const std::string* Scope() const { return name.empty() ? nullptr : &name; }
};

struct BlockLifted {
  BlockTimes left;  // What was left of the block. It is zero if there was none.

  bool Succeeded() const { return left != BlockTimes{}; }
};

struct ListBlocks {
  static constexpr QueryFacts kFacts{
      .name = "list_blocks", .at_agent = AtAgent::kForward, .in_namespace = false};

  static const std::string* Subject() { return nullptr; }
  static const std::string* Scope() { return nullptr; }
};

// What is left of each block. Namespaces that are not blocked are left out.
struct BlocksView {
  std::vector<NamespaceBlock> namespaces;
  BlockTimes others;
};

// Returns the longer of the two times of each kind.
BlockTimes Longer(const BlockTimes& a, const BlockTimes& b);

Status CheckBlockTimes(const BlockTimes& times);
Status Check(const BeginRecovery& command);
Status Check(const LiftBlock& command);
Status Check(const ListBlocks& query);

struct RecoveryMessages {
  static constexpr std::uint32_t kPart = 4;
  static constexpr std::uint32_t kFirstLevel = 0;
  using Commands = Tagged<Tag<1025, BeginRecovery>, Tag<1026, LiftBlock>>;
  using Outcomes = Tagged<Tag<1025, BlockLifted>>;
  using Queries = Tagged<Tag<1025, ListBlocks>>;
  using Views = Tagged<Tag<1025, BlocksView>>;
  static const char* EventName(EventKind /*kind*/) { return nullptr; }
};

}  // namespace holdfast::core
