// Values against the naive: numbers as rows of digits, as wide as any of them needs. More cases:
// RC_PARAMS="max_success=100000" holdfast_values_test --gtest_filter='Properties*'
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "dynamodb/values/codec.h"

namespace holdfast::values {
namespace {

// ---- Numbers on paper.

constexpr int kWhole = 130;     // digits before the point, and room for a carry
constexpr int kFraction = 170;  // and behind it

struct Paper {
  bool negative = false;
  std::string digits = std::string(kWhole + kFraction, '0');
};

bool IsZero(const Paper& paper) {
  return paper.digits.find_first_not_of('0') == std::string::npos;
}

bool Less(const Paper& a, const Paper& b) {
  if (IsZero(a) && IsZero(b)) {
    return false;
  }
  if (a.negative != b.negative) {
    return a.negative;
  }
  return a.negative ? b.digits < a.digits : a.digits < b.digits;
}

Paper Sum(Paper a, Paper b) {
  if (a.digits < b.digits) {
    std::swap(a, b);
  }
  const int sign = a.negative == b.negative ? 1 : -1;
  int carry = 0;
  for (std::size_t i = a.digits.size(); i-- > 0;) {
    const int column = (a.digits[i] - '0') + sign * (b.digits[i] - '0') + carry;
    a.digits[i] = static_cast<char>('0' + (column + 10) % 10);
    carry = column < 0 ? -1 : column / 10;
  }
  return a;
}

// The digits from the first that is not 0 to the last, and the power of ten of the first.
std::pair<int, int> Extent(const Paper& paper) {
  const int first = static_cast<int>(paper.digits.find_first_not_of('0'));
  const int last = static_cast<int>(paper.digits.find_last_not_of('0'));
  return {last - first + 1, kWhole - 1 - first};
}

std::string Text(const Paper& paper) {
  if (IsZero(paper)) {
    return "0";
  }
  const std::string whole = paper.digits.substr(0, kWhole);
  const std::string fraction = paper.digits.substr(kWhole);
  const std::size_t first = std::min(whole.find_first_not_of('0'), whole.size() - 1);
  const std::size_t end = fraction.find_last_not_of('0') + 1;
  return (paper.negative ? "-" : "") + whole.substr(first) +
         (end == 0 ? "" : "." + fraction.substr(0, end));
}

struct Written {
  Paper paper;
  std::string text;  // one of the ways to write it
};

// Few different digits and exponents, so that numbers meet.
rc::Gen<Written> AnyNumber() {
  return rc::gen::resize(
      rc::kNominalSize, rc::gen::exec([] {
        const auto digits = *rc::gen::container<std::string>(*rc::gen::inRange<std::size_t>(1, 39),
                                                             rc::gen::element('0', '1', '5', '9'));
        const int size = static_cast<int>(digits.size());
        const int magnitude = *rc::gen::oneOf(rc::gen::inRange(-130, 126), rc::gen::inRange(-2, 39),
                                              rc::gen::element(-130, -129, 124, 125));
        // Of the first digit as written, which may be a 0: the number itself stays in range.
        const auto first = digits.find_first_not_of('0');
        const int top =
            std::min(125, magnitude + (first == std::string::npos ? 0 : static_cast<int>(first)));
        Written written;
        written.paper.negative = *rc::gen::arbitrary<bool>();
        written.paper.digits.replace(static_cast<std::size_t>(kWhole - 1 - top), digits.size(),
                                     digits);
        const int point = *rc::gen::inRange(0, size + 1);
        written.text =
            (written.paper.negative ? "-" : *rc::gen::element<std::string>("", "+", "00")) +
            digits.substr(0, static_cast<std::size_t>(point)) + "." +
            digits.substr(static_cast<std::size_t>(point)) + "e" + std::to_string(top + 1 - point);
        return written;
      }));
}

Decimal Parsed(const std::string& text) {
  const auto parsed = Decimal::Parse(text);
  RC_ASSERT(std::holds_alternative<Decimal>(parsed));
  return std::get<Decimal>(parsed);
}

std::string Ordered(const Value& value) {
  std::string bytes;
  AppendOrdered(value, bytes);
  return bytes;
}

RC_GTEST_PROP(Properties, NumbersReadAsTheyWereWritten, ()) {
  const Written written = *AnyNumber();
  const Decimal number = Parsed(written.text);
  RC_ASSERT(number.Text() == Text(written.paper));
  RC_ASSERT(Parsed(number.Text()) == number);
}

RC_GTEST_PROP(Properties, NumbersAndTheirBytesSortAsOnPaper, ()) {
  const Written a = *AnyNumber();
  const Written b = *AnyNumber();
  const Decimal x = Parsed(a.text);
  const Decimal y = Parsed(b.text);
  RC_ASSERT((x < y) == Less(a.paper, b.paper));
  RC_ASSERT((y < x) == Less(b.paper, a.paper));
  RC_ASSERT((x == y) == (!(x < y) && !(y < x)));
  RC_ASSERT((Ordered(Value{x}) <=> Ordered(Value{y})) == (x <=> y));
}

RC_GTEST_PROP(Properties, SumsAreThoseOnPaperOrRefused, ()) {
  const Written a = *AnyNumber();
  const Written b = *AnyNumber();
  const Paper sum = Sum(a.paper, b.paper);
  const auto added = Decimal::Add(Parsed(a.text), Parsed(b.text));
  const auto [digits, magnitude] = IsZero(sum) ? std::pair(0, 0) : Extent(sum);
  if (digits > Decimal::kDigitsMax || magnitude > Decimal::kMagnitudeMax) {
    RC_ASSERT(std::get<NumberFault>(added) == NumberFault::kOverflow);
  } else if (magnitude < Decimal::kMagnitudeMin) {
    RC_ASSERT(std::get<NumberFault>(added) == NumberFault::kUnderflow);
  } else {
    RC_ASSERT(std::get<Decimal>(added).Text() == Text(sum));
    const auto back = Decimal::Subtract(std::get<Decimal>(added), Parsed(b.text));
    RC_ASSERT(std::get<Decimal>(back) == Parsed(a.text));
  }
}

// ---- Items.

// Zero bytes and those beside them are what keys have to escape.
rc::Gen<std::string> AnyText() {
  return rc::gen::container<std::string>(
      rc::gen::oneOf(rc::gen::element('\0', '\x01', '\xff', 'a'), rc::gen::arbitrary<char>()));
}

template <typename Set, typename Member>
rc::Gen<Value> AnySet(const rc::Gen<Member>& member) {
  return rc::gen::map(rc::gen::nonEmpty(rc::gen::container<std::vector<Member>>(member)),
                      [](std::vector<Member> members) {
                        SortMembers(members);
                        members.erase(std::unique(members.begin(), members.end()), members.end());
                        return Value{Set{std::move(members)}};
                      });
}

rc::Gen<Value> AnyValue(int depth);

rc::Gen<Map> AnyMap(int depth) {
  return rc::gen::map(rc::gen::container<std::vector<std::pair<std::string, Value>>>(
                          rc::gen::pair(AnyText(), AnyValue(depth))),
                      [](const std::vector<std::pair<std::string, Value>>& attributes) {
                        Map map;
                        for (const auto& [name, value] : attributes) {
                          map.Set(name, value);
                        }
                        return map;
                      });
}

rc::Gen<Value> AnyValue(int depth) {
  const auto number = rc::gen::map(AnyNumber(), [](const Written& w) { return Parsed(w.text); });
  const auto scalar = rc::gen::oneOf(
      rc::gen::map(AnyText(), [](std::string text) { return String(std::move(text)); }),
      rc::gen::map(AnyText(), [](std::string text) { return Value{Binary{std::move(text)}}; }),
      rc::gen::map(number, [](Decimal decimal) { return Value{decimal}; }),
      rc::gen::element(Value{true}, Value{false}, Value{Null()}), AnySet<StringSet>(AnyText()),
      AnySet<BinarySet>(AnyText()), AnySet<NumberSet>(number));
  if (depth == 0) {
    return scalar;
  }
  return rc::gen::oneOf(
      scalar, rc::gen::map(AnyMap(depth - 1), [](Map map) { return Value{std::move(map)}; }),
      rc::gen::map(rc::gen::container<List>(AnyValue(depth - 1)),
                   [](List list) { return Value{std::move(list)}; }));
}

// Few members each, since they multiply.
rc::Gen<Map> AnyItem() {
  return rc::gen::resize(6, AnyMap(2));
}

RC_GTEST_PROP(Properties, ItemsDecodeToWhatWasEncoded, ()) {
  const Map item = *AnyItem();
  RC_ASSERT(Decode(Encode(item)) == item);
}

// What still decodes is another item, with its own bytes.
RC_GTEST_PROP(Properties, DamagedItemsAreRefusedOrAreOthers, ()) {
  std::string bytes = Encode(*AnyItem());
  for (int i = *rc::gen::inRange(1, 4); i > 0; --i) {
    const auto at = *rc::gen::inRange<std::size_t>(0, bytes.size());
    bytes[at] = *rc::gen::oneOf(rc::gen::inRange<char>(0, 12), rc::gen::arbitrary<char>());
  }
  bytes.resize(
      *rc::gen::oneOf(rc::gen::just(bytes.size()), rc::gen::inRange<std::size_t>(0, bytes.size())));
  if (const auto item = Decode(bytes)) {
    RC_ASSERT(Encode(*item) == bytes);
  }
}

RC_GTEST_PROP(Properties, KeysOfTwoTextsSortByTheFirstThenByTheSecond, ()) {
  const std::pair<std::string, std::string> a = *rc::gen::pair(AnyText(), AnyText());
  const std::pair<std::string, std::string> b =
      *rc::gen::pair(rc::gen::oneOf(rc::gen::just(a.first), AnyText()), AnyText());
  const std::string x = Ordered(String(a.first)) + Ordered(String(a.second));
  const std::string y = Ordered(String(b.first)) + Ordered(String(b.second));
  RC_ASSERT((x <=> y) == (a <=> b));

  std::string_view rest = x;
  RC_ASSERT(TakeOrdered(rest, Type::kString) == String(a.first));
  RC_ASSERT(TakeOrdered(rest, Type::kBinary) == Value{Binary{a.second}});
  RC_ASSERT(rest.empty());
}

}  // namespace
}  // namespace holdfast::values
