// The filter `contains` of the searches. It looks for words in names, holders and waiters, in any
// letter case. There is no index, so that grants cost nothing more.
#pragma once

#include <bitset>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"
#include "service/core/terms.h"

namespace holdfast::core {

class TextFilter {
 public:
  static constexpr std::size_t kBytesMax = 1024;
  static constexpr std::size_t kWordsMax = 8;
  // The words that have not been found yet. An entry matches once none is left.
  using Missing = std::bitset<kWordsMax>;

  static Status Check(std::string_view text);
  // `text` must have passed Check(). Without any words, everything matches.
  explicit TextFilter(std::string_view text);

  bool empty() const { return words_.empty(); }
  Missing all_words() const { return all_words_; }

  // Each of these returns the words of `missing` that its text does not contain either.
  Missing SearchName(Missing missing, std::string_view escaped_name);
  // Searches the owner of a holder, a waiter or a session, and the process that an agent reported.
  Missing SearchClient(Missing missing, std::string_view owner,
                       const std::vector<MetadataEntry>& metadata);

  // Returns the work since the last call, as the number of entries that take as long to examine.
  std::size_t TakeCost();

 private:
  Missing SearchText(Missing missing, std::string_view text, const std::vector<std::string>& words);

  std::vector<std::string> words_;
  // The same words without their %xx escapes, so that every spelling of a name finds it.
  std::vector<std::string> name_words_;
  Missing all_words_;
  std::string folded_;  // It is a member so that a scan allocates it only once.
  std::size_t bytes_searched_ = 0;
};

}  // namespace holdfast::core
