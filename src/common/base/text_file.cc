#include "common/base/text_file.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <memory>
#include <system_error>
#include <utility>

#include "common/base/errors.h"

namespace holdfast {
namespace {

constexpr std::string_view kBlank = " \t";

struct Close {
  void operator()(std::FILE* file) const { std::fclose(file); }
};

}  // namespace

Result<std::string> ReadTextFile(const std::string& path, std::size_t bytes_max) {
  const std::unique_ptr<std::FILE, Close> file(std::fopen(path.c_str(), "re"));
  std::string text;
  if (file != nullptr) {
    std::array<char, 4096> piece{};
    while (std::feof(file.get()) == 0 && std::ferror(file.get()) == 0) {
      const std::size_t size = std::fread(piece.data(), 1, piece.size(), file.get());
      text.append(piece.data(), size);
      if (text.size() > bytes_max) {
        return InvalidArgument("file", std::to_string(bytes_max) + " bytes", path + " is too long");
      }
    }
  }
  if (file == nullptr || std::ferror(file.get()) != 0) {
    return IoError("cannot read " + path + ": " + std::generic_category().message(errno));
  }
  return text;
}

std::vector<std::string> LinesOf(std::string_view text) {
  constexpr std::string_view kMark = "\xef\xbb\xbf";
  if (text.starts_with(kMark)) {
    text.remove_prefix(kMark.size());
  }
  std::vector<std::string> lines;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find_first_of("\r\n"), text.size());
    const std::string_view line = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    const std::size_t first = line.find_first_not_of(kBlank);
    if (first != std::string_view::npos) {
      lines.emplace_back(line.substr(first, line.find_last_not_of(kBlank) - first + 1));
    }
  }
  return lines;
}

std::vector<std::string> TokensOf(std::string_view text) {
  std::vector<std::string> tokens;
  for (std::string& line : LinesOf(text)) {
    if (!line.starts_with('#')) {
      const std::size_t comment = std::min(line.find(" #"), line.find("\t#"));
      line.resize(line.find_last_not_of(kBlank, comment) + 1);
      tokens.push_back(std::move(line));
    }
  }
  return tokens;
}

}  // namespace holdfast
