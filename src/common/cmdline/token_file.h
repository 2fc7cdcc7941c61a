// Reads the file that --token-file names.
#pragma once

#include <string>
#include <vector>

#include "common/base/text_file.h"
#include "holdfast/result.h"

namespace holdfast::cli {

// Returns the first token, since a file may have several during a rotation.
inline Result<std::string> ReadTokenFile(const std::string& path) {
  const Result<std::string> text = ReadTextFile(path);
  if (!text.ok()) {
    return InvalidArgument("token_file", "a readable file", text.error().message);
  }
  const std::vector<std::string> tokens = TokensOf(*text);
  if (tokens.empty()) {
    return InvalidArgument("token_file", "a file with a token", path + " contains no token");
  }
  return tokens.front();
}

}  // namespace holdfast::cli
