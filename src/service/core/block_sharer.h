// Lets two copies of the state use the same memory for their large blocks that never change.
#pragma once

#include <functional>
#include <memory>
#include <string>

namespace holdfast::core {

using SharedBlock = std::shared_ptr<const std::string>;

// Returns a block with exactly the bytes of its argument: the argument itself, or an equal block
// that another copy already has. The state cannot tell the difference. An empty function shares
// nothing.
using BlockSharer = std::function<SharedBlock(SharedBlock)>;

}  // namespace holdfast::core
