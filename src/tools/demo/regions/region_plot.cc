#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "common/plot/svg.h"
#include "tools/demo/regions/region_record.h"
#include "tools/demo/regions/region_fixture.h"

namespace holdfast::cli {
namespace {

constexpr double kWidth = 1000;
constexpr double kLeft = 110;
constexpr double kRight = 980;
constexpr double kPanel = 130;  // the height of one of latency
constexpr double kRow = 22;
constexpr double kDecades = 3.5;  // from 1 ms
constexpr std::array kRegionColors{"#1f77b4", "#e08214"};
constexpr const char* kRefusedColor = "#c0392b";
constexpr const char* kInk = "#222";
// Two things that were seen no further apart are one stretch of time.
constexpr Duration kSameStretch = Millis(450);

double SecondsIn(Duration time) {
  return std::chrono::duration<double>(time).count();
}

std::string Fill(const char* color) {
  return fmt::format(R"(fill="{}")", color);
}

class ExchangePlot {
 public:
  explicit ExchangePlot(const ExchangeHistory& history) : history_(history) {
    for (const Sounding& one : history.soundings) {
      begin_ = std::min(begin_, SecondsIn(one.at));
      end_ = std::max(end_, SecondsIn(one.at + one.took));
    }
    begin_ = std::min(begin_, end_ - 1);
  }

  std::string Draw(const std::string& title) {
    svg_.Text(kLeft, 24, "start", kInk, title);
    for (std::size_t region = 0; region < kDemoRegions.size(); ++region) {
      Legend(region, kRegionColors[region], kDemoRegions[region]);
    }
    Legend(kDemoRegions.size(), kRefusedColor, "refused trades");
    for (std::size_t domain = 0; domain < kDemoDomains.size(); ++domain) {
      Latency(domain);
    }
    Heading("Which region serves the domain");
    for (std::size_t domain = 0; domain < kDemoDomains.size(); ++domain) {
      Ownership(domain);
    }
    Heading("Whose trades the engine accepts, by the region of the trader");
    for (std::size_t asset = 0; asset < kAssets.size(); ++asset) {
      Leaders(asset);
    }
    TimeAxis();
    return svg_.Finish();
  }

 private:
  double X(Duration at) const {
    return kLeft + (SecondsIn(at) - begin_) / (end_ - begin_) * (kRight - kLeft);
  }

  void Legend(std::size_t place, const char* color, const char* text) {
    const double x = 660 + 100 * static_cast<double>(place);
    svg_.Box(x, 14, 11, 11, Fill(color));
    svg_.Text(x + 16, 24, "start", kInk, text);
  }

  void Heading(const std::string& text) {
    y_ += 30;
    svg_.Text(kLeft, y_ - 8, "start", kInk, text);
  }

  void Latency(std::size_t domain) {
    Heading(fmt::format("Time of an acquire in {}.equities, by the region of the client",
                        kDemoDomains[domain]));
    const auto y = [&](double millis) {
      return y_ + kPanel * (1 - std::clamp(std::log10(millis) / kDecades, 0.0, 1.0));
    };
    for (const int millis : {1, 10, 100, 1000}) {
      svg_.Line(kLeft, y(millis), kRight, y(millis), R"(stroke="#ddd")");
      svg_.Text(kLeft - 8, y(millis) + 4, "end", kInk, fmt::format("{} ms", millis));
    }
    for (const Sounding& one : history_.soundings) {
      if (one.domain == domain && one.served_by >= 0) {
        svg_.Box(X(one.at + one.took) - 1, y(1000 * SecondsIn(one.took)) - 1, 2.5, 2.5,
                 Fill(kRegionColors[static_cast<std::size_t>(one.region)]));
      }
    }
    y_ += kPanel;
  }

  // `times` in any order.
  void Stretches(std::vector<Duration> times, const char* color, double top, double height) {
    std::sort(times.begin(), times.end());
    for (auto first = times.begin(); first != times.end();) {
      auto last = std::adjacent_find(first, times.end(),
                                     [](Duration a, Duration b) { return b - a > kSameStretch; });
      last = last == times.end() ? std::prev(last) : last;
      svg_.Box(X(*first), y_ + top, std::max(X(*last) - X(*first), 1.0), height, Fill(color));
      first = std::next(last);
    }
  }

  void Ownership(std::size_t domain) {
    svg_.Text(kLeft - 8, y_ + 13, "end", kInk, kDemoDomains[domain]);
    for (std::size_t region = 0; region < kDemoRegions.size(); ++region) {
      std::vector<Duration> times;
      for (const Sounding& one : history_.soundings) {
        if (one.domain == domain && one.served_by == static_cast<int>(region)) {
          times.push_back(one.at + one.took);
        }
      }
      Stretches(std::move(times), kRegionColors[region], 0, kRow - 5);
    }
    y_ += kRow;
  }

  void Leaders(std::size_t asset) {
    svg_.Text(kLeft - 8, y_ + 13, "end", kInk, kAssets[asset].name);
    std::array<std::vector<Duration>, kDemoRegions.size()> accepted;
    std::vector<Duration> refused;
    for (const Trade& trade : history_.trades) {
      if (trade.asset == asset) {
        (trade.accepted ? accepted[static_cast<std::size_t>(trade.region)] : refused)
            .push_back(trade.at);
      }
    }
    for (std::size_t region = 0; region < accepted.size(); ++region) {
      Stretches(accepted[region], kRegionColors[region], 0, kRow - 5);
    }
    Stretches(refused, kRefusedColor, 5, kRow - 15);
    y_ += kRow;
  }

  void TimeAxis() {
    const double step = plot::RoundStep(end_ - begin_, 12);
    for (int i = static_cast<int>(std::ceil(begin_ / step)); i * step <= end_; ++i) {
      svg_.Text(X(Millis(static_cast<std::int64_t>(1000 * i * step))), y_ + 16, "middle", kInk,
                fmt::format("{:g} s", i * step));
    }
    double y = 46;
    for (const auto& [at, what] : history_.marks) {
      svg_.Line(X(at), y + 3, X(at), y_, R"(stroke="#888" stroke-dasharray="3 3")");
      svg_.Text(X(at), y, "middle", "#555", what);
      y = y == 46 ? 60 : 46;
    }
  }

  const ExchangeHistory& history_;
  plot::Svg svg_{kWidth, 620, 12};
  double begin_ = 1e9;
  double end_ = 0;
  double y_ = 66;
};

}  // namespace

std::string ToPlot(const ExchangeHistory& history, const std::string& title) {
  return ExchangePlot(history).Draw(title);
}

}  // namespace holdfast::cli
