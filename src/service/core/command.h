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
// The first feature level at which it may be journaled.
std::uint32_t LevelOf(const Command& command);
// Returns the highest feature level of the first release that can decode the command.
std::uint32_t LevelToDecode(const Command& command);
// Removes from a change of a namespace the fields that `level` lacks, if they have their defaults.
// At that level this changes nothing, and it lets a client write back a policy that it has read.
// It also turns the overrides of a take into plain definitions where `level` lacks them (R11).
void OmitDefaultPolicyAbove(std::uint32_t level, Command& command);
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
  WallTime wall{};   // never falls; display only
  std::vector<Command> commands;
};

}  // namespace holdfast::core
