#include "tools/check/text.h"

#include <algorithm>
#include <cstdlib>

#include "service/core/fields.h"

namespace holdfast::check {
namespace {

// What a value shows of itself (service/core/fields.h) as words; what is empty, zero or false is
// left out.
class TextFields {
 public:
  // Without `names` no ids are printed.
  explicit TextFields(Names* names) : names_(names) {}

  void Word(const char* /*key*/, const char* word) { Add(word); }
  void operator()(const char* key, const std::string& text) {
    if (!text.empty()) {
      Add(std::string(key) + "=" + text);
    }
  }
  void operator()(const char* key, const char* text) { (*this)(key, std::string(text)); }
  void operator()(const char* key, bool value) { Add(value ? key : ""); }
  void operator()(const char* key, std::uint64_t value) { (*this)(key, std::to_string(value)); }
  void operator()(const char* key, std::uint32_t value) { (*this)(key, std::uint64_t{value}); }
  void operator()(const char* key, Duration value) { (*this)(key, Text(value)); }
  void operator()(const char* /*key*/, WallTime /*value*/) {}
  template <typename T>
  void IfAny(const char* key, const T& value) {
    if (value != T{}) {
      (*this)(key, value);
    }
  }
  void IfAny(const char* key, core::Cause cause) {
    (*this)(key, cause == core::Cause::kNone ? "" : core::CauseName(cause));
  }
  void Token(const char* key, core::Token token) { (*this)(key, token); }
  void Id(const char* key, const Id128& id) {
    if (names_ != nullptr) {
      (*this)(key, std::string_view(key) == "session" ? names_->Session(id) : names_->Lease(id));
    }
  }
  void Mark(const char* /*key*/, const Id128& /*id*/) {}  // its holder's token says as much
  template <typename T>
  void Inner(const char* key, const T& value) {
    TextFields inner(names_);
    Show(inner, value);
    (*this)(key, inner.text_.empty() ? std::string() : "{" + inner.text_ + "}");
  }
  template <typename T>
  void List(const char* key, const std::vector<T>& items) {
    if (text_.empty()) {
      text_ = std::to_string(items.size()) + " " + key;
    }
    for (const T& item : items) {
      TextFields inner(names_);
      Show(inner, item);
      text_ += std::string("\n  ") + key + ": " + inner.text_;
    }
    new_line_ = !items.empty();
  }

  std::string Take() { return std::move(text_); }

 private:
  void Add(const std::string& word) {
    if (!word.empty()) {
      text_ += text_.empty() ? "" : new_line_ ? "\n  " : " ";
      text_ += word;
      new_line_ = false;
    }
  }

  Names* const names_;
  std::string text_;
  bool new_line_ = false;  // after a list
};

}  // namespace

Id128 Names::Find(std::string_view name) const {
  for (const auto& [id, known] : names_) {
    if (known == name) {
      return id;
    }
  }
  return Id128{};
}

std::string Names::NameOf(const Id128& id, char letter, int& count) {
  std::string& name = names_[id];
  if (name.empty()) {
    name = std::string("$") + letter + std::to_string(++count);
  }
  return name;
}

std::string Text(Duration duration) {
  const std::int64_t nanos = std::abs(static_cast<std::int64_t>(duration.count()));
  std::string text = (duration < Duration{} ? "-" : "") + std::to_string(nanos / 1'000'000'000);
  std::string fraction = std::to_string(1'000'000'000 + nanos % 1'000'000'000).substr(1);
  fraction.erase(fraction.find_last_not_of('0') + 1);
  return text + (fraction.empty() ? "" : "." + fraction) + "s";
}

std::string KindOf(const std::string& text) {
  const auto part_of_word = [](char c) { return c == '_' || (c >= 'A' && c <= 'Z'); };
  std::string kind(text.begin(), std::find_if_not(text.begin(), text.end(), part_of_word));
  if (const std::size_t cause = text.find(" cause="); cause != std::string::npos) {
    const auto from = text.begin() + static_cast<std::ptrdiff_t>(cause + 7);
    kind += " " + std::string(from, std::find_if_not(from, text.end(), part_of_word));
  }
  return kind;
}

std::string Text(const core::Outcome& outcome, Names& names) {
  TextFields fields(&names);
  std::visit([&](const auto& any) { Show(fields, any); }, outcome);
  return fields.Take();
}

std::string Text(const core::Event& event) {
  TextFields fields(nullptr);
  fields.Word("kind", core::EventKindName(event.kind));
  fields("namespace", event.name_space == "default" ? std::string() : event.name_space);
  ShowWithoutKind(fields, event);
  return fields.Take();
}

std::string Text(const core::View& view) {
  TextFields fields(nullptr);
  std::visit([&](const auto& any) { Show(fields, any); }, view);
  return fields.Take();
}

}  // namespace holdfast::check
