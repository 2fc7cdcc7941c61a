// Reads the token file of a client.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/base/text_file.h"
#include "holdfast/result.h"

namespace holdfast {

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

// Returns a function for Client::SetTokenSource. Its result is empty while the file is replaced.
inline std::function<std::string()> TokenFileSource(const std::string& path) {
  return [path] {
    const Result<std::string> token = ReadTokenFile(path);
    return token.ok() ? *token : std::string();
  };
}

}  // namespace holdfast
