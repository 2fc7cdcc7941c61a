#include "orders/core/json.h"

#include <charconv>

#include <absl/time/time.h>
#include <fmt/core.h>

#include "common/base/time_text.h"
#include "common/base/utf8.h"

namespace holdfast::orders {
namespace {

template <typename Number>
bool ReadWhole(const Json& json, Number& value) {
  const auto* number = json.As<dynamodb::JsonNumber>();
  if (number == nullptr) {
    return false;
  }
  const char* end = number->text.data() + number->text.size();
  const auto read = std::from_chars(number->text.data(), end, value);
  return read.ec == std::errc() && read.ptr == end;
}

template <typename T>
bool CopyOut(const Json& json, T& value) {
  const T* found = json.As<T>();
  if (found != nullptr) {
    value = *found;
  }
  return found != nullptr;
}

}  // namespace

std::string TimeText(WallTime time) {
  thread_local std::pair<WallTime, std::string> last;  // many entries are of one millisecond
  if (time != last.first || last.second.empty()) {
    last = {time, FormatRfc3339(time)};
  }
  return last.second;
}

std::string Quoted(std::string_view text) {
  std::string valid;
  while (!text.empty()) {
    const std::size_t length = Utf8Length(text);
    valid += length == 0 ? "\ufffd" : text.substr(0, length);
    text.remove_prefix(std::max<std::size_t>(length, 1));
  }
  dynamodb::JsonWriter out;
  out.Text(valid);
  return out.Take();
}

void JsonOut::Put(double value) {
  out_.Raw(fmt::format("{:.3f}", value));
}

Status JsonIn::status() const {
  if (object_ == nullptr) {
    return InvalidArgument("body", "a JSON object", "this is not a JSON object");
  }
  return wrong_.empty() ? Status()
                        : InvalidArgument(wrong_, "as in docs/formats/orders.md",
                                          wrong_ + " is missing or not of its form");
}

bool JsonIn::Get(const Json& json, std::string& value) {
  return CopyOut(json, value);
}
bool JsonIn::Get(const Json& json, bool& value) {
  return CopyOut(json, value);
}
bool JsonIn::Get(const Json& json, std::int64_t& value) {
  return ReadWhole(json, value);
}
bool JsonIn::Get(const Json& json, double& value) {
  return ReadWhole(json, value);
}

bool JsonIn::Get(const Json& json, WallTime& value) {
  const auto* text = json.As<std::string>();
  absl::Time time;
  if (text == nullptr || !absl::ParseTime(absl::RFC3339_full, *text, &time, nullptr) ||
      time < absl::UnixEpoch()) {
    return false;
  }
  value = WallTime(Duration(absl::ToUnixNanos(time)));
  return true;
}

bool JsonIn::Get(const Json& json, Verbatim& value) {
  dynamodb::JsonWriter out;
  WriteJson(json, out);
  value.text = out.Take();
  return true;
}

bool JsonIn::Get(const Json& json, const JsonObject*& value) {
  value = json.As<JsonObject>();
  return value != nullptr;
}

}  // namespace holdfast::orders
