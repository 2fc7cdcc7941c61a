// What the engine must know about commands to raise the feature level no further than they need.
#pragma once

#include <cstdint>

#include "service/core/command.h"

namespace holdfast::engine {

// Some commands can only act on something that exists already, such as the release of a lock. If no
// such thing can exist at `level`, this returns what it is called, and otherwise null. A higher
// level would not let that command succeed. All other commands, also those of later levels, may
// raise the level.
const char* MissingTargetOf(const core::Command& command, std::uint32_t level);

// Returns the feature level of a log at `level` once it has applied `batch`. A batch is stamped
// with it, because a release checks only the stamp. It would otherwise open a log whose last batch
// sets a level that it does not know, and go on writing by its own rules.
std::uint32_t LevelAfter(const core::Batch& batch, std::uint32_t level);

}  // namespace holdfast::engine
