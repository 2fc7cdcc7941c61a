// Commands: everything that changes the state. They are data; codec/ writes them into batches,
// machine.h applies them. Check a command with Validate (validate.h) before it is journaled; what
// was journaled applies without failing.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "service/core/messages.h"
#include "service/core/one_of.h"

namespace holdfast::core {

struct CommandList : Messages::Commands {
  static constexpr bool kCopyable = true;
};
using CommandBody = OneOf<CommandList>;

struct Command {
  std::string principal;   // the authenticated caller; empty for the engine's own commands
  std::string name_space;  // empty where it has no meaning
  CommandBody body;
  // In a namespace of a domain: the epoch under which it is to be done, or never (G6).
  std::uint64_t domain_epoch = 0;
};

const CommandFacts& FactsOf(const Command& command);
// As FactsOf, but an acquire may be a "campaign".
const char* NameOf(const Command& command);
// Returns the feature level that a log must have for the command, and that a peer must support to
// decode it. All values up to kFeatureLevelMin mean the same, because every log and peer has that.
std::uint32_t LevelOf(const Command& command);
// As FactsOf, but some commands do only now and then.
bool TakesSpace(const Command& command);
// The resource that it is about, and the namespace; null: none, the whole service.
const std::string* SubjectOf(const Command& command);
const std::string* ScopeOf(const Command& command);
// Whether only a service with regions can do it.
bool NeedsRegions(const Command& command);

// One sealed batch: what the log holds.
struct Batch {
  std::uint64_t index = 0;  // of its last entry in the log
  std::uint64_t epoch = 0;
  Timestamp time{};  // never falls, never rises by more than kTimeStepMax
  WallTime wall{};   // the leader's clock, which may jump either way
  std::vector<Command> commands;
};

}  // namespace holdfast::core
