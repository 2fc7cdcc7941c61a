// Who held what when, as SVG.
#include <algorithm>
#include <array>
#include <chrono>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <fmt/core.h>

#include "common/plot/chart.h"
#include "tools/check/client_book.h"
#include "tools/verify/report.h"

namespace holdfast::verify {
namespace {

constexpr std::size_t kRowsMax = 60;
constexpr std::size_t kBarsMax = 20'000;
constexpr std::size_t kClientsShown = 12;

constexpr std::array kColors = {"#4477aa", "#66ccee", "#228833", "#ccbb44", "#aa3377", "#888888",
                                "#99ddff", "#44bb99", "#bbcc33", "#eedd88", "#ee8866", "#9988dd"};
constexpr plot::Style kRefusedWriteStyle{plot::Shape::kNotch, "#000"};
constexpr plot::Style kViolationStyle{plot::Shape::kFlag, plot::kRed};

class Plot {
 public:
  explicit Plot(const Report& report)
      : report_(report), history_(report.history.operations), book_(history_, options_) {
    FindSpan();
    for (const check::ResourceEntry& resource : book_.resources()) {
      by_name_.push_back(&resource);
    }
    std::sort(by_name_.begin(), by_name_.end(), [](const auto* a, const auto* b) {
      return std::tie(a->name_space, a->name) < std::tie(b->name_space, b->name);
    });
    by_name_.resize(std::min(kRowsMax, by_name_.size()));
    for (const check::LeaseEntry& lease : book_.leases()) {
      clients_.try_emplace(history_[lease.grant_op].client);
    }
    std::size_t number = 0;
    for (auto& [client, style] : clients_) {
      style = {plot::Shape::kBar, kColors[number++ % kColors.size()]};
    }
  }

  std::string Draw() {
    chart_.title = fmt::format("Lock holders over time, as seen by the clients: {} operations, {}",
                               report_.verdict.operations, VerdictOf(report_));
    chart_.x_axis = plot::SecondsAxis(0, X(end_));
    AddLegend();
    for (const check::ResourceEntry* resource : by_name_) {
      AddRow(*resource);
    }
    AddViolations();
    if (by_name_.size() < book_.resources().size() || bars_ >= kBarsMax) {
      chart_.subtitle = fmt::format("showing only {} of {} resources and at most {} leases",
                                    by_name_.size(), book_.resources().size(), kBarsMax);
    }
    chart_.panels.emplace_back(std::move(timeline_));
    return plot::RenderChart(chart_);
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
    return std::chrono::duration<double>(std::clamp(at, begin_, end_) - begin_).count();
  }

  void AddLegend() {
    for (const auto& [client, style] : clients_) {
      if (chart_.legend.size() == kClientsShown) {
        chart_.legend.push_back({{plot::Shape::kBar, "none"},
                                 fmt::format("and {} more", clients_.size() - kClientsShown)});
        break;
      }
      chart_.legend.push_back({style, client});
    }
    chart_.legend.push_back({kRefusedWriteStyle, "rejected write with an old token"});
    chart_.legend.push_back({kViolationStyle, "rule violation"});
  }

  void AddRow(const check::ResourceEntry& resource) {
    plot::Timeline::Row row{resource.name};
    for (const std::size_t place : resource.leases) {
      if (bars_ < kBarsMax) {
        ++bars_;
        const check::LeaseEntry& lease = book_.leases()[place];
        row.spans.push_back({clients_.at(history_[lease.grant_op].client), X(lease.answered),
                             X(std::max(lease.answered, lease.SurelyUntil())),
                             std::to_string(lease.token)});
      }
    }
    for (const std::size_t number : resource.writes) {
      if (history_[number].answer == check::ClientAnswer::kNo) {
        row.spans.push_back({kRefusedWriteStyle, X(history_[number].invoked)});
      }
    }
    timeline_.rows.push_back(std::move(row));
  }

  // A violation that belongs to no visible row becomes a marker across all rows.
  void AddViolations() {
    std::map<std::pair<std::string, std::string>, std::size_t> row_of;
    for (std::size_t row = 0; row < by_name_.size(); ++row) {
      row_of[{by_name_[row]->name_space, by_name_[row]->name}] = row;
    }
    for (const check::ClientViolation& violation : report_.verdict.violations) {
      const auto row = row_of.find({violation.name_space, violation.resource});
      const double x = X(violation.at);
      const std::string rule(ClientRuleName(violation.rule));
      if (row == row_of.end()) {
        chart_.markers.push_back({x, rule, plot::kRed});
      } else {
        timeline_.rows[row->second].spans.push_back({kViolationStyle, x, x, rule});
      }
    }
  }

  const Report& report_;
  const std::vector<check::ClientOp>& history_;
  const check::ClientCheckOptions options_;
  const check::ClientBook book_;
  std::vector<const check::ResourceEntry*> by_name_;
  BootTime begin_{};
  BootTime end_{};
  std::map<std::string, plot::Style> clients_;
  std::size_t bars_ = 0;
  plot::Timeline timeline_;
  plot::Chart chart_{.width = 1400};
};

}  // namespace

std::string ToPlot(const Report& report) {
  return Plot(report).Draw();
}

}  // namespace holdfast::verify
