// The list of currencies, and the characters that a new item's name must not have.
#include "orders/core/new_item.h"

#include <algorithm>
#include <array>
#include <string_view>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/utf8.h"
#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

// The alphabetic codes of ISO 4217, including those that were withdrawn after 2022.
constexpr std::string_view kCurrencies =
    "AED AFN ALL AMD ANG AOA ARS AUD AWG AZN BAM BBD BDT BGN BHD BIF BMD BND BOB BOV BRL BSD BTN "
    "BWP BYN BZD CAD CDF CHE CHF CHW CLF CLP CNY COP COU CRC CUC CUP CVE CZK DJF DKK DOP DZD EGP "
    "ERN ETB EUR FJD FKP GBP GEL GHS GIP GMD GNF GTQ GYD HKD HNL HRK HTG HUF IDR ILS INR IQD IRR "
    "ISK JMD JOD JPY KES KGS KHR KMF KPW KRW KWD KYD KZT LAK LBP LKR LRD LSL LYD MAD MDL MGA MKD "
    "MMK MNT MOP MRU MUR MVR MWK MXN MXV MYR MZN NAD NGN NIO NOK NPR NZD OMR PAB PEN PGK PHP PKR "
    "PLN PYG QAR RON RSD RUB RWF SAR SBD SCR SDG SEK SGD SHP SLE SLL SOS SRD SSP STN SVC SYP SZL "
    "THB TJS TMT TND TOP TRY TTD TWD TZS UAH UGX USD USN UYI UYU UYW UZS VED VES VND VUV WST XAD "
    "XAF XAG XAU XBA XBB XBC XBD XCD XCG XDR XOF XPD XPF XPT XSU XTS XUA XXX YER ZAR ZMW ZWG ZWL ";

struct CodePoints {
  char32_t first;
  char32_t last;
};
// These are never right in a name: controls, the soft hyphen, the zero-width space, line
// separators, overrides of the direction, the word joiner and the byte order mark.
constexpr auto kNeverInName = std::to_array<CodePoints>({{0x80, 0x9f},
                                                         {0xad, 0xad},
                                                         {0x200b, 0x200b},
                                                         {0x2028, 0x202e},
                                                         {0x2060, 0x2069},
                                                         {0xfeff, 0xfeff}});
// These have a meaning only between other characters: spaces, joiners and marks of the direction.
constexpr auto kNeverAtEnd = std::to_array<CodePoints>({{0xa0, 0xa0},
                                                        {0x61c, 0x61c},
                                                        {0x1680, 0x1680},
                                                        {0x180e, 0x180e},
                                                        {0x2000, 0x200f},
                                                        {0x202f, 0x202f},
                                                        {0x205f, 0x205f},
                                                        {0x3000, 0x3000},
                                                        {0x3164, 0x3164}});

bool Contains(const auto& ranges, char32_t code) {
  return std::any_of(ranges.begin(), ranges.end(), [code](CodePoints range) {
    return code >= range.first && code <= range.last;
  });
}

}  // namespace

Status CheckNewItemName(const std::string& name) {
  for (std::string_view rest = name; !rest.empty();) {
    const std::size_t length = Utf8Length(rest);
    HF_CHECK(length > 0, "the name of an item is UTF-8");
    char32_t code = static_cast<unsigned char>(rest[0]) & (length == 1 ? 0x7fU : 0x7fU >> length);
    for (std::size_t i = 1; i < length; ++i) {
      code = code << 6U | (static_cast<unsigned char>(rest[i]) & 0x3fU);
    }
    const bool at_end = rest.size() == name.size() || rest.size() == length;
    if (Contains(kNeverInName, code) || (at_end && Contains(kNeverAtEnd, code))) {
      return InvalidArgument(
          "sku", "a name without invisible characters",
          fmt::format("sku has the invisible character U+{:04X}, so the new item would look like "
                      "another one: remove it",
                      static_cast<unsigned>(code)));
    }
    rest.remove_prefix(length);
  }
  return {};
}

Status CheckNewCurrency(const std::string& code, const std::vector<std::string>& extra) {
  if (kCurrencies.find(code + ' ') != std::string_view::npos ||
      std::find(extra.begin(), extra.end(), code) != extra.end()) {
    return {};
  }
  return InvalidArgument(
      "currency", "a code of ISO 4217",
      fmt::format("currency {} is not in ISO 4217; to use it anyway, list it in the service's "
                  "--currencies",
                  Quoted(code)));
}

std::optional<std::int64_t> GetCurrencyDecimals(const std::string& code) {
  const auto is_in = [&](std::string_view codes) { return codes.find(code) != codes.npos; };
  if (code.size() != 3 || !CheckNewCurrency(code, {}).ok() ||
      is_in("XAG XAU XBA XBB XBC XBD XDR XPD XPT XSU XTS XUA XXX")) {
    return std::nullopt;
  }
  if (is_in("BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF")) {
    return 0;
  }
  return is_in("BHD IQD JOD KWD LYD OMR TND") ? 3 : is_in("CLF UYW") ? 4 : 2;
}

}  // namespace holdfast::orders
