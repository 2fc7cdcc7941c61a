#include "service/cluster/setup/token_lists.h"

#include "common/auth/token_hash.h"
#include "common/base/text_file.h"
#include "common/base/token_file.h"

namespace holdfast::cluster {
namespace {

// A comment stays as it is. So does one that lacks its #, because a server would accept its hash.
std::string HashLine(const std::string& line) {
  const std::vector<std::string> tokens = TokensOf(line);
  return tokens.empty() || LooksLikeComment(tokens[0])
             ? line
             : auth::LineOfHash(auth::HashOfLine(tokens[0]));
}

}  // namespace

TokenHashes HashesOf(const std::string& list) {
  const std::vector<std::string> lines = TokensOf(HashTokens(list));
  return {lines.begin(), lines.end()};
}

std::string AddTokens(std::string list, const std::string& more, const TokenHashes& except) {
  for (const std::string& line : TokensOf(more)) {
    if (!except.contains(HashLine(line)) && !HashesOf(list).contains(HashLine(line))) {
      list += (list.empty() || list.ends_with('\n') ? "" : "\n") + line + "\n";
    }
  }
  return list;
}

std::string RemoveTokens(const std::string& list, const TokenHashes& removed) {
  std::string kept;
  for (const std::string& line : LinesOf(list)) {
    kept += removed.contains(HashLine(line)) ? "" : line + "\n";
  }
  if (TokensOf(kept).empty()) {
    kept +=
        "# All tokens were revoked, and nobody has this one.\n" + HashTokens(auth::CreateToken());
  }
  return kept;
}

std::string HashTokens(const std::string& list) {
  std::string hashed;
  for (const std::string& line : LinesOf(list)) {
    hashed += HashLine(line) + "\n";
  }
  return hashed;
}

}  // namespace holdfast::cluster
