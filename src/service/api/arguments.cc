#include "service/api/arguments.h"

#include <algorithm>
#include <charconv>

namespace holdfast::api {
namespace {

constexpr std::uint64_t kMillisMax = std::uint64_t{30} * 365 * 24 * 3600 * 1000;

}  // namespace

void ArgumentReader::Fail(Error error) {
  if (status_.ok()) {
    status_ = std::move(error);
  }
  next_ = rest_.size();
}

std::string_view ArgumentReader::Text(const char* field) {
  if (AtEnd()) {
    Fail(InvalidArgument(field, "one argument", std::string(field) + " is missing"));
    return {};
  }
  return rest_[next_++];
}

std::uint64_t ArgumentReader::Number(const char* field) {
  const std::string_view text = Text(field);
  std::uint64_t number = 0;
  const auto [end, failed] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (status_.ok() && (failed != std::errc() || end != text.data() + text.size())) {
    Fail(InvalidArgument(field, "a whole number, 0 or more",
                         std::string(field) + " is not a number, or is out of range"));
  }
  return number;
}

Duration ArgumentReader::Time(const char* field) {
  return Millis(static_cast<std::int64_t>(std::min(Number(field), kMillisMax)));
}

Id128 ArgumentReader::Id(const char* field) {
  const auto id = ParseId(Text(field));
  if (status_.ok() && (!id.has_value() || IsZero(*id))) {
    Fail(InvalidArgument(field, "32 lower-case hexadecimal digits, not all 0",
                         std::string(field) + " is not an id that this service issued"));
  }
  return id.value_or(Id128{});
}

core::ClientContext ArgumentReader::Client() {
  core::ClientContext client;
  client.client_id = std::string(Text("client_id"));
  client.sequence = Number("sequence");
  client.answered_below = Number("answered_below");
  return client;
}

Duration ArgumentReader::Ttl() {
  const Duration ttl = Time("ttl");
  if (status_.ok() && ttl == Duration{}) {
    Fail(InvalidArgument("ttl", "more than 0; omit it to use the namespace's default", "ttl is 0"));
  }
  return ttl;
}

void ArgumentReader::ExpectEnd() {
  if (!AtEnd()) {
    const std::string word(rest_[next_].substr(0, 32));
    Fail(InvalidArgument(word, "an option of this command", "unknown option " + word));
  }
}

}  // namespace holdfast::api
