// Changes the texts of the machines' token files, and keeps their comments.
#pragma once

#include <set>
#include <string>

namespace holdfast::cluster {

// Each has the form sha256:HEX.
using TokenHashes = std::set<std::string>;

inline constexpr const char* kTokenSuffix = ".token";

TokenHashes HashesOf(const std::string& list);
// Adds the tokens of the list `more`, unless they are listed already or are among `except`.
std::string AddTokens(std::string list, const std::string& more, const TokenHashes& except);
// A server refuses an empty list, so the last token gives way to a random one that nobody has.
std::string RemoveTokens(const std::string& list, const TokenHashes& removed);
// Replaces each token by its hash.
std::string HashTokens(const std::string& list);

}  // namespace holdfast::cluster
