#include "tools/demo/quota/quota_plot.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "common/cmdline/quota_text.h"
#include "common/plot/svg.h"

namespace holdfast::cli {
namespace {

constexpr double kPlotWidth = 1100;
constexpr double kPlotLeft = 84;
constexpr double kPlotRight = kPlotWidth - 24;
constexpr double kHeadHeight = 62;
constexpr double kPanelHeight = 110;
constexpr double kPanelGap = 30;
constexpr double kFootHeight = 36;
constexpr double kMarkRow = 17;
constexpr double kLetterWidth = 7.2;
constexpr int kStepsOfTime = 14;  // on the scale, at most
constexpr int kFontSize = 13;

constexpr const char* kOfferedStyle = "fill=\"#dcdcdc\"";
constexpr const char* kAdmittedStyle = "fill=\"none\" stroke=\"#2a62c9\" stroke-width=\"2\"";
constexpr const char* kLeasedStyle =
    "fill=\"none\" stroke=\"#e07b00\" stroke-width=\"1.8\" stroke-dasharray=\"6 3\"";
constexpr const char* kLimitStyle = "fill=\"none\" stroke=\"#cc0000\" stroke-width=\"1.6\"";
constexpr const char* kMarkStyle = "stroke=\"#777777\" stroke-dasharray=\"3 4\"";

using Rates = std::vector<MilliTokens>;

Rates Sum(const QuotaCurves& curves, Rates QuotaCurves::Region::*rates) {
  Rates sum(curves.limit.size());
  for (const QuotaCurves::Region& region : curves.regions) {
    for (std::size_t i = 0; i < std::min(sum.size(), (region.*rates).size()); ++i) {
      sum[i] += (region.*rates)[i];
    }
  }
  return sum;
}

// About, with a space behind it.
double WidthOf(std::string_view text) {
  return kLetterWidth * static_cast<double>(text.size() + 1);
}

MilliTokens Highest(const Rates& rates) {
  return rates.empty() ? 0 : *std::max_element(rates.begin(), rates.end());
}

class QuotaPlot {
 public:
  explicit QuotaPlot(const QuotaCurves& curves)
      : curves_(curves),
        seconds_(std::max(1.0, static_cast<double>(curves.limit.size()) * StepSeconds())),
        top_(kHeadHeight + kMarkRow * static_cast<double>(PlaceMarks())),
        bottom_(top_ + (kPanelHeight + kPanelGap) * static_cast<double>(curves.regions.size() + 1)),
        svg_(kPlotWidth, bottom_ + kFootHeight, kFontSize) {}

  std::string Draw() && {
    svg_.Text(kPlotLeft, 24, "start", "#000", curves_.title);
    DrawLegend();
    const Rates offered = Sum(curves_, &QuotaCurves::Region::offered);
    BeginPanel(0, "all regions", std::max(Highest(offered), Highest(curves_.limit)));
    DrawArea(offered);
    DrawSteps(curves_.limit, kLimitStyle);
    DrawLine(Sum(curves_, &QuotaCurves::Region::admitted));
    MilliTokens most = 0;
    for (const QuotaCurves::Region& region : curves_.regions) {
      most = std::max({most, Highest(region.offered), Highest(region.leased)});
    }
    for (std::size_t i = 0; i < curves_.regions.size(); ++i) {
      const QuotaCurves::Region& region = curves_.regions[i];
      BeginPanel(i + 1, "region " + region.name, most);
      DrawArea(region.offered);
      DrawSteps(region.leased, kLeasedStyle);
      DrawLine(region.admitted);
    }
    DrawMarks();
    for (const auto& [y, name] : names_) {
      DrawLabel(kPlotLeft, y, "#000", name);
    }
    DrawTimes();
    return svg_.Finish();
  }

 private:
  double StepSeconds() const { return std::chrono::duration<double>(curves_.step).count(); }
  double X(double second) const {
    return kPlotLeft + (kPlotRight - kPlotLeft) * std::min(second / seconds_, 1.0);
  }
  double XOf(const QuotaCurves::Mark& mark) const {
    return X(std::chrono::duration<double>(mark.at).count());
  }
  double XOfStep(std::size_t step) const { return X(static_cast<double>(step) * StepSeconds()); }
  double Y(MilliTokens rate) const {
    return base_ - kPanelHeight * static_cast<double>(rate) / highest_;
  }

  // Labels that would touch each other come into different rows. How many there are.
  std::size_t PlaceMarks() {
    std::vector<double> ends;
    for (const QuotaCurves::Mark& mark : curves_.marks) {
      const double width = WidthOf(mark.text);
      const double begin = std::min(XOf(mark), kPlotRight - width);
      const auto row =
          std::find_if(ends.begin(), ends.end(), [begin](double end) { return end <= begin; });
      labels_.push_back({begin, static_cast<std::size_t>(row - ends.begin())});
      if (row == ends.end()) {
        ends.push_back(begin + width);
      } else {
        *row = begin + width;
      }
    }
    return ends.size();
  }

  void DrawLegend() {
    double x = kPlotLeft;
    const double y = 46;
    const auto name = [&](const char* text) {
      svg_.Text(x + 32, y, "start", "#333", text);
      x += 42 + WidthOf(text);
    };
    svg_.Box(x, y - 11, 26, 12, kOfferedStyle);
    name("asked for");
    const auto line = [&](const char* style, const char* text) {
      svg_.Line(x, y - 5, x + 26, y - 5, style);
      name(text);
    };
    line(kAdmittedStyle, "admitted");
    line(kLeasedStyle, "leased to the region");
    line(kLimitStyle, "limit in force");
    svg_.Text(kPlotRight, y, "end", "#333", "tokens a second");
  }

  // From here on `highest` is at the top of the panel.
  void BeginPanel(std::size_t place, const std::string& name, MilliTokens highest) {
    base_ = top_ + (kPanelHeight + kPanelGap) * static_cast<double>(place) + kPanelGap - 8 +
            kPanelHeight;
    names_.emplace_back(base_ - kPanelHeight - 6, name);
    const double step = plot::RoundStep(static_cast<double>(std::max(highest, kOneToken)), 3);
    highest_ = std::max(static_cast<double>(highest), step);
    for (int i = 0; step * i <= highest_; ++i) {
      const auto rate = static_cast<MilliTokens>(step * i);
      svg_.Line(kPlotLeft, Y(rate), kPlotRight, Y(rate),
                i > 0 ? "stroke=\"#e4e4e4\"" : "stroke=\"#000\"");
      svg_.Text(kPlotLeft - 8, Y(rate) + 4, "end", "#333", ShowTokens(rate));
    }
  }

  void DrawArea(const Rates& rates) {
    std::string path = fmt::format("M{:.1f} {:.1f}", XOfStep(0), base_);
    for (std::size_t i = 0; i < rates.size(); ++i) {
      path += fmt::format(" V{:.1f} H{:.1f}", Y(rates[i]), XOfStep(i + 1));
    }
    svg_.Path(path + fmt::format(" V{:.1f} Z", base_), kOfferedStyle);
  }
  void DrawSteps(const Rates& rates, const char* style) {
    std::string path;
    for (std::size_t i = 0; i < rates.size(); ++i) {
      path += fmt::format("{}{:.1f} H{:.1f}", i == 0 ? fmt::format("M{:.1f} ", XOfStep(0)) : " V",
                          Y(rates[i]), XOfStep(i + 1));
    }
    svg_.Path(path, style);
  }
  // Through the middle of each step.
  void DrawLine(const Rates& rates) {
    std::string path;
    for (std::size_t i = 0; i < rates.size(); ++i) {
      path += fmt::format("{}{:.1f} {:.1f}", i == 0 ? "M" : " L", (XOfStep(i) + XOfStep(i + 1)) / 2,
                          Y(rates[i]));
    }
    svg_.Path(path, kAdmittedStyle);
  }

  // Over the lines of other marks.
  void DrawLabel(double x, double y, const char* color, const std::string& text) {
    svg_.Box(x - 2, y - 12, WidthOf(text) - 4, kMarkRow - 2, "fill=\"white\"");
    svg_.Text(x, y, "start", color, text);
  }

  void DrawMarks() {
    const auto y_of = [this](std::size_t mark) {
      return kHeadHeight + kMarkRow * static_cast<double>(labels_[mark].row + 1);
    };
    for (std::size_t i = 0; i < labels_.size(); ++i) {
      const double x = XOf(curves_.marks[i]);
      svg_.Line(x, y_of(i) - 12, x, base_, kMarkStyle);
    }
    for (std::size_t i = 0; i < labels_.size(); ++i) {
      DrawLabel(labels_[i].begin + 4, y_of(i), "#333", curves_.marks[i].text);
    }
  }

  void DrawTimes() {
    const double step = std::max(1.0, plot::RoundStep(seconds_, kStepsOfTime));
    for (int i = 0; step * i <= seconds_; ++i) {
      const double second = step * i;
      svg_.Line(X(second), base_, X(second), base_ + 5, "stroke=\"#000\"");
      svg_.Text(X(second), base_ + 20, "middle", "#333", fmt::format("{:g} s", second));
    }
  }

  struct Label {
    double begin;
    std::size_t row;
  };

  const QuotaCurves& curves_;
  const double seconds_;
  std::vector<Label> labels_;
  std::vector<std::pair<double, std::string>> names_;  // of panels, and where they stand
  const double top_;
  const double bottom_;
  plot::Svg svg_;
  double base_ = 0;     // of the panel that is being drawn
  double highest_ = 1;  // rate in it
};

}  // namespace

std::string ToPlot(const QuotaCurves& curves) {
  return QuotaPlot(curves).Draw();
}

}  // namespace holdfast::cli
