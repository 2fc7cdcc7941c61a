// After a restore or recovery, the service hands out nothing new in a namespace until clients can
// no longer rely on the lost state. Administrators can look at these blocks and lift them.
#pragma once

#include <string>
#include <vector>

#include "holdfast/time.h"

namespace holdfast::client {

// What is left of one block.
struct Block {
  std::string namespace_name;
  Duration locks{};  // No lock, token or session is granted.
  Duration quota{};  // No quota is leased to agents.
};

struct Blocks {
  std::vector<Block> namespaces;  // Those that are not blocked are left out.
  Block new_namespaces;           // For a namespace that is created now.
};

}  // namespace holdfast::client
