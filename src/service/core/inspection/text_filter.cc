#include "service/core/inspection/text_filter.h"

#include <utility>

#include "common/base/check.h"
#include "common/base/lock_name.h"
#include "common/base/text.h"
#include "service/core/checks.h"
#include "service/core/inspection/case_folding.h"
#include "service/core/locks/process.h"

namespace holdfast::core {
namespace {

std::vector<std::string_view> SplitSearchWords(std::string_view text) {
  std::vector<std::string_view> words;
  while (!text.empty()) {
    if (const std::string_view word = CutAt(text, ' '); !word.empty()) {
      words.push_back(word);
    }
  }
  return words;
}

}  // namespace

Status TextFilter::Check(std::string_view text) {
  Status status = CheckText(text, kBytesMax, "contains");
  if (status.ok() && SplitSearchWords(text).size() > kWordsMax) {
    return InvalidArgument("contains", "at most " + std::to_string(kWordsMax) + " words",
                           "the search has more than " + std::to_string(kWordsMax) + " words");
  }
  return status;
}

TextFilter::TextFilter(std::string_view text) {
  for (const std::string_view word : SplitSearchWords(text)) {
    HF_CHECK(words_.size() < kWordsMax, "a search is validated before it runs");
    all_words_.set(words_.size());
    AppendCaseFolded(word, words_.emplace_back());
    AppendCaseFolded(KeyOfLockName(word), name_words_.emplace_back());
  }
}

TextFilter::Missing TextFilter::SearchName(Missing missing, std::string_view escaped_name) {
  if (missing.none() || escaped_name.find('%') == std::string_view::npos) {
    return SearchText(missing, escaped_name, name_words_);
  }
  bytes_searched_ += escaped_name.size();
  return SearchText(missing, KeyOfLockName(escaped_name), name_words_);
}

TextFilter::Missing TextFilter::SearchClient(Missing missing, std::string_view owner,
                                             const std::vector<MetadataEntry>& metadata) {
  missing = SearchText(missing, owner, words_);
  if (missing.none()) {
    return missing;
  }
  for (const MetadataEntry& entry : metadata) {
    ++bytes_searched_;
    if (const auto process = ProcessIn(entry)) {
      missing = SearchText(SearchText(missing, process->host, words_), process->program, words_);
    }
  }
  return missing;
}

std::size_t TextFilter::TakeCost() {
  constexpr std::size_t kBytesPerEntry = 64;
  return std::exchange(bytes_searched_, 0) / kBytesPerEntry;
}

TextFilter::Missing TextFilter::SearchText(Missing missing, std::string_view text,
                                           const std::vector<std::string>& words) {
  if (missing.none()) {
    return missing;
  }
  folded_.clear();
  AppendCaseFolded(text, folded_);
  for (std::size_t i = 0; i < words.size(); ++i) {
    if (missing[i]) {
      bytes_searched_ += text.size();
      missing[i] = folded_.find(words[i]) == std::string::npos;
    }
  }
  return missing;
}

}  // namespace holdfast::core
