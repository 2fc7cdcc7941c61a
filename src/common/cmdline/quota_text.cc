// Converts quota amounts to and from text in integer arithmetic, so that nothing is rounded.
#include "common/cmdline/quota_text.h"

#include <algorithm>
#include <array>
#include <optional>

#include <fmt/format.h>

namespace holdfast::cli {
namespace {

__extension__ using Wide = unsigned __int128;

constexpr std::string_view kBlanks = " \t";
// This exceeds every limit, whatever the period of a rate.
constexpr Wide kHuge = Wide{kMilliTokensMax} * 1'000'000;

struct Period {
  std::string_view name;
  std::uint64_t seconds;
};
// The first name for each length is the one used in output.
constexpr std::array<Period, 18> kPeriods{{{"s", 1},
                                           {"sec", 1},
                                           {"secs", 1},
                                           {"second", 1},
                                           {"seconds", 1},
                                           {"min", 60},
                                           {"m", 60},
                                           {"mins", 60},
                                           {"minute", 60},
                                           {"minutes", 60},
                                           {"h", 3600},
                                           {"hr", 3600},
                                           {"hrs", 3600},
                                           {"hour", 3600},
                                           {"hours", 3600},
                                           {"d", 86'400},
                                           {"day", 86'400},
                                           {"days", 86'400}}};

// A parsed number, in thousandths.
struct Amount {
  Wide thousandths = 0;  // At most kHuge.
  bool whole = true;     // No decimals were cut off.
};

std::string_view Trimmed(std::string_view text) {
  const std::size_t begin = std::min(text.find_first_not_of(kBlanks), text.size());
  return text.substr(begin, text.find_last_not_of(kBlanks) + 1 - begin);
}

std::string_view TakeAll(std::string_view& left, std::string_view characters) {
  const std::string_view taken = left.substr(0, left.find_first_not_of(characters));
  left.remove_prefix(taken.size());
  return taken;
}

// Removes the commas from "30,000". Returns nothing if they do not separate thousands, as in "1,5".
std::optional<std::string> Ungrouped(std::string_view text) {
  std::string digits(text.substr(0, text.find(',')));
  if (digits.size() == text.size()) {
    return digits;
  }
  if (digits.empty() || digits.size() > 3) {
    return std::nullopt;
  }
  for (std::size_t at = digits.size(); at < text.size(); at += 4) {
    const std::string_view group = text.substr(at + 1, 3);
    if (text[at] != ',' || group.size() < 3 || group.find(',') != std::string_view::npos) {
      return std::nullopt;
    }
    digits += group;
  }
  return digits;
}

// Consumes a number such as "1.5k".
std::optional<Amount> TakeAmount(std::string_view& left) {
  std::optional<std::string> digits = Ungrouped(TakeAll(left, "0123456789,"));
  std::string fraction;
  if (left.starts_with('.')) {
    left.remove_prefix(1);
    fraction = TakeAll(left, "0123456789");
    if (fraction.empty()) {
      return std::nullopt;
    }
  }
  if (!digits.has_value() || (digits->empty() && fraction.empty())) {
    return std::nullopt;
  }
  std::size_t places = 3;
  if (const std::size_t suffix = std::string_view("kKMG").find(left.empty() ? '?' : left.front());
      suffix != std::string_view::npos) {
    places += suffix < 2 ? 3 : 3 * suffix;
    left.remove_prefix(1);
  }
  Amount amount;
  fraction.erase(fraction.find_last_not_of('0') + 1);
  amount.whole = fraction.size() <= places;
  fraction.resize(places, '0');
  for (const char c : *digits + fraction) {
    amount.thousandths =
        std::min(kHuge, amount.thousandths * 10 + static_cast<std::uint64_t>(c - '0'));
  }
  return amount;
}

const Period* PeriodNamed(std::string_view text) {
  std::string name(text);
  std::transform(name.begin(), name.end(), name.begin(), [](char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  });
  const auto* found = std::find_if(kPeriods.begin(), kPeriods.end(),
                                   [&](const Period& period) { return period.name == name; });
  return found == kPeriods.end() ? nullptr : found;
}

Error FieldError(const std::string& field, std::string_view text, const std::string& limit,
                 const std::string& why) {
  return InvalidArgument(field, limit, fmt::format("{} \"{}\" {}", field, text, why));
}

Result<MilliTokens> InRange(const std::string& field, std::string_view text, Wide amount,
                            MilliTokens least, std::string (*show)(MilliTokens)) {
  if (amount >= least && amount <= kMilliTokensMax) {
    return static_cast<MilliTokens>(amount);
  }
  return FieldError(field, text, fmt::format("{} to {}", show(least), show(kMilliTokensMax)),
                    amount < least ? "is too low" : "is too high");
}

}  // namespace

Result<MilliTokens> ParseTokens(const std::string& field, std::string_view text,
                                MilliTokens least) {
  std::string_view left = Trimmed(text);
  if (left.starts_with('-')) {
    return InRange(field, text, 0, std::max<MilliTokens>(least, 1), ShowTokens);
  }
  const std::optional<Amount> amount = TakeAmount(left);
  if (!amount.has_value() || !left.empty()) {
    return FieldError(field, text, "a number such as 500, 6,000 or 1.5k",
                      "is not a number of tokens");
  }
  if (!amount->whole) {
    return FieldError(field, text, "whole thousandths of a token", "has too many decimals");
  }
  return InRange(field, text, amount->thousandths, least, ShowTokens);
}

Result<MilliTokens> ParseRate(const std::string& field, std::string_view text, MilliTokens least) {
  constexpr const char* kLimit = "a number per unit of time, such as 500/s, 30000/min or 1.5k/s";
  std::string_view left = Trimmed(text);
  if (left.starts_with('-')) {
    return InRange(field, text, 0, std::max<MilliTokens>(least, 1), ShowRate);
  }
  const std::string_view number = left;
  const std::optional<Amount> amount = TakeAmount(left);
  if (!amount.has_value()) {
    return FieldError(field, text, kLimit, "is not a rate");
  }
  if (left.empty()) {
    if (amount->thousandths == 0 && amount->whole) {
      return InRange(field, text, 0, least, ShowRate);
    }
    return FieldError(field, text, kLimit,
                      fmt::format("has no unit of time: write {0}/s or {0}/min", number));
  }
  left = Trimmed(left);
  const bool has_slash = left.starts_with('/');
  const Period* period = has_slash ? PeriodNamed(Trimmed(left.substr(1))) : nullptr;
  if (period == nullptr) {
    return FieldError(field, text, kLimit,
                      has_slash ? "has a unit of time other than s, min, h or d" : "is not a rate");
  }
  const Wide rate = amount->thousandths / period->seconds;
  if (rate > kMilliTokensMax || (amount->whole && amount->thousandths % period->seconds == 0)) {
    return InRange(field, text, rate, least, ShowRate);
  }
  const Wide nearest = (amount->thousandths + period->seconds / 2) / period->seconds;
  const auto* written = std::find_if(kPeriods.begin(), kPeriods.end(), [&](const Period& other) {
    return other.seconds == period->seconds;
  });
  const auto whole = static_cast<MilliTokens>(std::max<Wide>(nearest, 1) * period->seconds);
  return FieldError(field, text, "whole thousandths of a token a second",
                    fmt::format("is not a whole number of thousandths of a token per second; the "
                                "nearest valid rate is {}/{}",
                                ShowTokens(whole), written->name));
}

std::string ShowTokens(MilliTokens tokens) {
  std::string text = std::to_string(tokens / kOneToken);
  for (std::size_t at = text.size(); at > 3; at -= 3) {
    text.insert(at - 3, ",");
  }
  if (tokens % kOneToken != 0) {
    text += fmt::format(".{:03}", tokens % kOneToken);
    text.erase(text.find_last_not_of('0') + 1);
  }
  return text;
}

std::string ShowRate(MilliTokens rate) {
  for (const Period& period : kPeriods) {
    if (period.seconds <= 3600 && rate * period.seconds % kOneToken == 0) {
      return fmt::format("{}/{}", ShowTokens(rate * period.seconds), period.name);
    }
  }
  return ShowTokens(rate) + "/s";
}

}  // namespace holdfast::cli
