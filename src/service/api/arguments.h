// Reads the arguments of a call of RESP from left to right, and keeps the first error.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/id.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/validate.h"
#include "service/engine/front.h"

namespace holdfast::api {

// It is inline because most comparisons end at the lengths.
inline bool EqualsIgnoringCase(std::string_view text, std::string_view capitals) {
  return text.size() == capitals.size() &&
         std::equal(text.begin(), text.end(), capitals.begin(), [](char c, char capital) {
           return (c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c) == capital;
         });
}

class ArgumentReader {
 public:
  // `arguments` must outlive the reader.
  explicit ArgumentReader(std::span<const std::string_view> arguments) : rest_(arguments) {}

  bool AtEnd() const { return next_ == rest_.size(); }
  // Whether the next argument is this word, in any case; moves behind it if so.
  bool Take(std::string_view capitals) {
    if (AtEnd() || !EqualsIgnoringCase(rest_[next_], capitals)) {
      return false;
    }
    ++next_;
    return true;
  }
  // The next argument; an error that names `field` if there is none.
  std::string_view Text(const char* field);
  // 0 or more.
  std::uint64_t Number(const char* field);
  // Milliseconds, 0 .. 30 years: every limit lies below, and the check that knows it names it.
  Duration Time(const char* field);
  // 32 lower-case hexadecimal digits, not all zero.
  Id128 Id(const char* field);
  // An id, a sequence, and below which all answers were seen.
  core::ClientContext Client();
  // A Time that is not 0: leaving it out is how one asks for the default.
  Duration Ttl();
  void Fail(Error error);
  // An argument that nobody took is an error.
  void ExpectEnd();

  // The command or query if nothing failed and core::Validate accepts it.
  template <typename Request>
  Result<engine::Request> Finish(Request&& request) {
    ExpectEnd();
    if (status_.ok()) {
      status_ = core::Validate(request);
    }
    if (!status_.ok()) {
      return status_.error();
    }
    return engine::Request(std::forward<Request>(request));
  }

  // Reads the options that are left, and returns the namespace. `option` takes one of the verb's
  // own, or says false.
  template <typename Option>
  std::string Options(const Option& option) {
    std::string name_space = "default";
    while (!AtEnd()) {
      if (Take("NAMESPACE")) {
        name_space = std::string(Text("namespace"));
      } else if (!option()) {
        ExpectEnd();
      }
    }
    return name_space;
  }
  std::string Options() {
    return Options([] { return false; });
  }

  const Status& status() const { return status_; }

 private:
  const std::span<const std::string_view> rest_;
  std::size_t next_ = 0;
  Status status_;
};

}  // namespace holdfast::api
