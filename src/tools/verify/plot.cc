// Who held what when, as SVG.
#include <algorithm>
#include <array>
#include <chrono>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include <fmt/core.h>

#include "common/plot/svg.h"
#include "tools/check/client_book.h"
#include "tools/verify/report.h"

namespace holdfast::verify {
namespace {

constexpr double kWidth = 1400;
constexpr double kLeft = 190;
constexpr double kRight = kWidth - 24;
constexpr double kTop = 92;
constexpr double kRow = 26;
constexpr double kBar = 14;
constexpr double kLabelMin = 26;  // a bar that is narrower shows no token
constexpr std::size_t kRowsMax = 60;
constexpr std::size_t kBarsMax = 20'000;
constexpr std::size_t kClientsShown = 12;
constexpr std::size_t kNameShown = 24;
constexpr double kLetter = 7;  // about its width

constexpr std::array kColors = {"#4477aa", "#66ccee", "#228833", "#ccbb44", "#aa3377", "#888888",
                                "#99ddff", "#44bb99", "#bbcc33", "#eedd88", "#ee8866", "#9988dd"};

class Plot {
 public:
  explicit Plot(const Report& report)
      : report_(report),
        history_(report.history.operations),
        book_(history_, options_),
        rows_(std::min(kRowsMax, book_.resources().size())),
        svg_(kWidth, Bottom() + 60, 12) {
    FindSpan();
    for (const check::ResourceEntry& resource : book_.resources()) {
      by_name_.push_back(&resource);
    }
    std::sort(by_name_.begin(), by_name_.end(), [](const auto* a, const auto* b) {
      return std::tie(a->name_space, a->name) < std::tie(b->name_space, b->name);
    });
    for (const check::LeaseEntry& lease : book_.leases()) {
      clients_.try_emplace(history_[lease.grant_op].client, 0);
    }
    std::size_t number = 0;
    for (auto& [client, color] : clients_) {
      color = number++ % kColors.size();
    }
  }

  std::string Draw() {
    const double bottom = Bottom();
    DrawHead();
    DrawScale(bottom);
    for (std::size_t row = 0; row < rows_; ++row) {
      DrawRow(row);
    }
    DrawViolations();
    if (rows_ < book_.resources().size() || bars_ >= kBarsMax) {
      svg_.Text(kLeft, bottom + 50, "start", "#a00",
                fmt::format("not everything is shown: {} of {} resources, at most {} leases", rows_,
                            book_.resources().size(), kBarsMax));
    }
    return svg_.Finish();
  }

 private:
  void FindSpan() {
    begin_ = BootTime::max();
    end_ = BootTime{};
    for (const check::ClientOp& op : history_) {
      begin_ = std::min(begin_, op.invoked);
      end_ = std::max(end_, op.answered.value_or(op.invoked));
    }
    if (history_.empty()) {
      begin_ = end_ = BootTime{};
    }
    end_ = std::max(end_, begin_ + Millis(1));
  }

  double X(BootTime at) const {
    const double part = std::chrono::duration<double>(std::clamp(at, begin_, end_) - begin_) /
                        std::chrono::duration<double>(end_ - begin_);
    return kLeft + (kRight - kLeft) * part;
  }
  double Bottom() const {
    return kTop + kRow * static_cast<double>(std::max<std::size_t>(rows_, 1));
  }
  static double Y(std::size_t row) { return kTop + kRow * static_cast<double>(row); }

  void DrawHead() {
    svg_.Text(kLeft, 24, "start", "#000",
              fmt::format("Who held what, as far as clients know: {} operations, {}",
                          report_.verdict.operations, VerdictOf(report_)));
    double x = kLeft;
    std::size_t shown = 0;
    for (const auto& [client, color] : clients_) {
      if (shown++ == kClientsShown) {
        svg_.Text(x, 48, "start", "#555",
                  fmt::format("and {} more", clients_.size() - kClientsShown));
        break;
      }
      svg_.Box(x, 38, 12, 12, fmt::format("fill=\"{}\"", kColors[color]));
      svg_.Text(x + 16, 48, "start", "#333", client.substr(0, 9));
      x += 84;
    }
    svg_.Line(kLeft + 3, 64, kLeft + 3, 69, "stroke=\"#000\"");
    svg_.Text(kLeft + 8, 71, "start", "#333", "a write with an old token, refused");
    svg_.Line(kLeft + 230, 59, kLeft + 230, 73, "stroke=\"#d00\" stroke-width=\"3\"");
    svg_.Text(kLeft + 238, 71, "start", "#333", "a rule is violated");
  }

  // About ten steps of 1, 2 or 5 times a power of ten.
  void DrawScale(double bottom) {
    const double seconds = std::chrono::duration<double>(end_ - begin_).count();
    double step = 0.001;
    for (std::size_t i = 0; seconds / step > 12; ++i) {
      step *= i % 3 == 1 ? 2.5 : 2;
    }
    for (int i = 0; step * i <= seconds; ++i) {
      const double at = step * i;
      const double x = kLeft + (kRight - kLeft) * at / seconds;
      svg_.Line(x, kTop - 6, x, bottom, "stroke=\"#ddd\"");
      svg_.Text(x, bottom + 18, "middle", "#333", fmt::format("{:g} s", at));
    }
  }

  void DrawRow(std::size_t row) {
    const check::ResourceEntry& resource = *by_name_[row];
    const std::string& name = resource.name;
    svg_.Text(kLeft - 8, Y(row) + kBar, "end", "#000",
              name.size() > kNameShown ? ".." + name.substr(name.size() - kNameShown) : name);
    svg_.Line(kLeft, Y(row) + kRow - 4, kRight, Y(row) + kRow - 4, "stroke=\"#eee\"");
    for (const std::size_t place : resource.leases) {
      if (bars_ < kBarsMax) {
        ++bars_;
        DrawLease(row, book_.leases()[place]);
      }
    }
    for (const std::size_t number : resource.writes) {
      if (history_[number].answer == check::ClientAnswer::kNo) {
        const double x = X(history_[number].invoked);
        svg_.Line(x, Y(row) + kBar + 2, x, Y(row) + kBar + 7, "stroke=\"#000\"");
      }
    }
  }

  void DrawLease(std::size_t row, const check::LeaseEntry& lease) {
    const std::string& client = history_[lease.grant_op].client;
    const BootTime until = std::max(lease.answered, lease.SurelyUntil());
    const double x = X(lease.answered);
    const double width = X(until) - x;
    svg_.Box(x, Y(row) + 2, width, kBar,
             fmt::format("fill=\"{}\" fill-opacity=\"0.85\"", kColors[clients_.at(client)]));
    if (width >= kLabelMin) {
      svg_.Text(x + width / 2, Y(row) + kBar - 1, "middle", "#fff", std::to_string(lease.token));
    }
  }

  void DrawViolations() {
    std::map<std::pair<std::string, std::string>, std::size_t> row_of;
    for (std::size_t row = 0; row < rows_; ++row) {
      row_of[{by_name_[row]->name_space, by_name_[row]->name}] = row;
    }
    std::map<double, double> label_end;  // by height: where there is room again
    for (const check::ClientViolation& violation : report_.verdict.violations) {
      const auto row = row_of.find({violation.name_space, violation.resource});
      const double x = X(violation.at);
      const double y = row == row_of.end() ? kTop - kRow : Y(row->second);
      svg_.Line(x, y - 2, x, y + kBar + 6, "stroke=\"#d00\" stroke-width=\"3\"");
      const std::string_view rule = ClientRuleName(violation.rule);
      const double width = kLetter * static_cast<double>(rule.size() + 1);
      const double from = std::max(std::min(x, kRight - width) + 3, label_end[y]);
      label_end[y] = from + width;
      svg_.Text(from, y + 2, "start", "#d00", rule);
    }
  }

  const Report& report_;
  const std::vector<check::ClientOp>& history_;
  const check::ClientCheckOptions options_;
  const check::ClientBook book_;
  const std::size_t rows_;
  plot::Svg svg_;
  std::vector<const check::ResourceEntry*> by_name_;
  BootTime begin_{};
  BootTime end_{};
  std::map<std::string, std::size_t> clients_;  // to colors
  std::size_t bars_ = 0;
};

}  // namespace

std::string ToPlot(const Report& report) {
  return Plot(report).Draw();
}

}  // namespace holdfast::verify
