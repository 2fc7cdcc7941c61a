// One life of a shop, from a seed: services with the production code, callers, an operator and
// another region, under faults; then calm, in which everything has to end; then a restore.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace holdfast::orders {

struct Lived {
  std::string broken;  // the first rule; empty: none
  std::string digest;  // of every change of the tables
  std::map<std::string, std::int64_t> counts;
};

Lived Live(std::uint64_t seed);

}  // namespace holdfast::orders
