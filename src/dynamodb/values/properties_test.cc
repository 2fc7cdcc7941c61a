// Property tests that compare Decimal with a naive reference, a fixed-width array of digits, and
// check the codecs. To run more cases: RC_PARAMS="max_success=100000" holdfast_values_test
// --gtest_filter='Properties*'
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "dynamodb/values/codec.h"

namespace holdfast::values {
namespace {

// ---- The reference implementation of numbers.

constexpr int kWhole = 130;     // digits before the point, and room for a carry
constexpr int kFraction = 170;  // digits after the point

struct Reference {
  bool negative = false;
  std::string digits = std::string(kWhole + kFraction, '0');
};

bool IsZero(const Reference& reference) {
  return reference.digits.find_first_not_of('0') == std::string::npos;
}

bool Less(const Reference& a, const Reference& b) {
  if (IsZero(a) && IsZero(b)) {
    return false;
  }
  if (a.negative != b.negative) {
    return a.negative;
  }
  return a.negative ? b.digits < a.digits : a.digits < b.digits;
}

Reference Sum(Reference a, Reference b) {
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

// Returns the number of significant digits and the power of ten of the first one.
std::pair<int, int> Extent(const Reference& reference) {
  const int first = static_cast<int>(reference.digits.find_first_not_of('0'));
  const int last = static_cast<int>(reference.digits.find_last_not_of('0'));
  return {last - first + 1, kWhole - 1 - first};
}

std::string Text(const Reference& reference) {
  if (IsZero(reference)) {
    return "0";
  }
  const std::string whole = reference.digits.substr(0, kWhole);
  const std::string fraction = reference.digits.substr(kWhole);
  const std::size_t first = std::min(whole.find_first_not_of('0'), whole.size() - 1);
  const std::size_t end = fraction.find_last_not_of('0') + 1;
  return (reference.negative ? "-" : "") + whole.substr(first) +
         (end == 0 ? "" : "." + fraction.substr(0, end));
}

struct GeneratedNumber {
  Reference reference;
  std::string text;  // one of the possible spellings
};

// Draws from few digits and exponents, so that equal and close numbers are common.
rc::Gen<GeneratedNumber> AnyNumber() {
  return rc::gen::resize(
      rc::kNominalSize, rc::gen::exec([] {
        const auto digits = *rc::gen::container<std::string>(*rc::gen::inRange<std::size_t>(1, 39),
                                                             rc::gen::element('0', '1', '5', '9'));
        const int size = static_cast<int>(digits.size());
        const int magnitude = *rc::gen::oneOf(rc::gen::inRange(-130, 126), rc::gen::inRange(-2, 39),
                                              rc::gen::element(-130, -129, 124, 125));
        // The exponent is that of the first written digit, which may be 0. The number stays in
        // range.
        const auto first = digits.find_first_not_of('0');
        const int top =
            std::min(125, magnitude + (first == std::string::npos ? 0 : static_cast<int>(first)));
        GeneratedNumber written;
        written.reference.negative = *rc::gen::arbitrary<bool>();
        written.reference.digits.replace(static_cast<std::size_t>(kWhole - 1 - top), digits.size(),
                                         digits);
        const int point = *rc::gen::inRange(0, size + 1);
        written.text =
            (written.reference.negative ? "-" : *rc::gen::element<std::string>("", "+", "00")) +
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

RC_GTEST_PROP(Properties, NumbersParseToTheReferenceValue, ()) {
  const GeneratedNumber written = *AnyNumber();
  const Decimal number = Parsed(written.text);
  RC_ASSERT(number.ToString() == Text(written.reference));
  RC_ASSERT(Parsed(number.ToString()) == number);
}

RC_GTEST_PROP(Properties, NumbersAndTheirKeysSortLikeTheReference, ()) {
  const GeneratedNumber a = *AnyNumber();
  const GeneratedNumber b = *AnyNumber();
  const Decimal x = Parsed(a.text);
  const Decimal y = Parsed(b.text);
  RC_ASSERT((x < y) == Less(a.reference, b.reference));
  RC_ASSERT((y < x) == Less(b.reference, a.reference));
  RC_ASSERT((x == y) == (!(x < y) && !(y < x)));
  RC_ASSERT((Ordered(Value{x}) <=> Ordered(Value{y})) == (x <=> y));
}

RC_GTEST_PROP(Properties, SumsMatchTheReferenceOrFail, ()) {
  const GeneratedNumber a = *AnyNumber();
  const GeneratedNumber b = *AnyNumber();
  const Reference sum = Sum(a.reference, b.reference);
  const auto added = Decimal::Add(Parsed(a.text), Parsed(b.text));
  const auto [digits, magnitude] = IsZero(sum) ? std::pair(0, 0) : Extent(sum);
  if (digits > Decimal::kDigitsMax || magnitude > Decimal::kMagnitudeMax) {
    RC_ASSERT(std::get<NumberError>(added) == NumberError::kOverflow);
  } else if (magnitude < Decimal::kMagnitudeMin) {
    RC_ASSERT(std::get<NumberError>(added) == NumberError::kUnderflow);
  } else {
    RC_ASSERT(std::get<Decimal>(added).ToString() == Text(sum));
    const auto back = Decimal::Subtract(std::get<Decimal>(added), Parsed(b.text));
    RC_ASSERT(std::get<Decimal>(back) == Parsed(a.text));
  }
}

// ---- Items.

// Favors zero bytes and their neighbors, because the key encoding must escape them.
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
  const auto number =
      rc::gen::map(AnyNumber(), [](const GeneratedNumber& w) { return Parsed(w.text); });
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

// Containers are small, because nesting multiplies their sizes.
rc::Gen<Map> AnyItem() {
  return rc::gen::resize(6, AnyMap(2));
}

RC_GTEST_PROP(Properties, ItemsDecodeToWhatWasEncoded, ()) {
  const Map item = *AnyItem();
  RC_ASSERT(Decode(Encode(item)) == item);
}

// If corrupt bytes still decode, they must be the canonical encoding of the result.
RC_GTEST_PROP(Properties, CorruptItemsAreRejectedOrCanonical, ()) {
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
}

}  // namespace
}  // namespace holdfast::values
