#include "common/plot/chart.h"

#include <algorithm>
#include <cmath>
#include <string_view>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/plot/svg.h"

namespace holdfast::plot {
namespace {

// All lengths are in pixels.
constexpr int kFontSize = 13;
// The widths of characters are estimates, because the viewer chooses the font.
constexpr double kCharacterWidth = 7.4;
constexpr double kWideCharacterWidth = 9;  // It applies to capitals and to all non-ASCII text.
constexpr double kLineHeight = 18;
constexpr double kMinLeftMargin = 76;
constexpr double kRightMargin = 40;
constexpr double kPanelTitleHeight = 30;
constexpr double kUntitledPanelGap = 10;
constexpr double kFooterHeight = 50;
constexpr double kRowHeight = 26;
constexpr double kBarHeight = 15;
constexpr double kSwatchWidth = 22;
constexpr std::size_t kMaxLabelCharacters = 32;

bool StartsCharacter(char byte) {
  return (static_cast<unsigned char>(byte) & 0xc0U) != 0x80U;
}

double TextWidth(std::string_view text) {
  double width = 0;
  for (const char byte : text) {
    if (StartsCharacter(byte)) {
      const bool wide = (byte >= 'A' && byte <= 'Z') || static_cast<unsigned char>(byte) >= 0x80;
      width += wide ? kWideCharacterWidth : kCharacterWidth;
    }
  }
  return width;
}

// Keeps the end of a long label. It cuts between characters, since invalid UTF-8 is invalid XML.
std::string Shorten(const std::string& label) {
  std::size_t characters = 0;
  for (std::size_t at = label.size(); at-- > 1;) {
    if (StartsCharacter(label[at]) && ++characters == kMaxLabelCharacters) {
      return ".." + label.substr(at);
    }
  }
  return label;
}

std::string Fill(const char* color) {
  return fmt::format(R"(fill="{}")", color);
}

std::string Stroke(const Style& style) {
  return fmt::format(R"(fill="none" stroke="{}" stroke-width="{}" {})", style.color,
                     style.shape == Shape::kFlag    ? 3
                     : style.shape == Shape::kNotch ? 1
                                                    : 1.6,
                     style.shape == Shape::kDashedLine
                         ? R"(stroke-dasharray="6 3")"
                         : R"(stroke-linecap="round" stroke-linejoin="round")");
}

// The position of a label within a block of text lines.
struct LabelPosition {
  double x = 0;
  std::size_t line = 0;
};

// Decides where the parts of a chart go. Sizes depend on the content, so this precedes drawing.
struct Layout {
  explicit Layout(const Chart& chart) : x_axis(chart.x_axis), right(chart.width - kRightMargin) {
    for (const auto& panel : chart.panels) {
      std::visit([this](const auto& one) { WidenLeftMargin(one); }, panel);
    }
    legend_top = 32 + (chart.subtitle.empty() ? 0 : kLineHeight);
    markers_top = legend_top + kLineHeight * static_cast<double>(PlaceLegend(chart.legend)) + 6;
    bottom = markers_top + kLineHeight * static_cast<double>(PlaceMarkers(chart.markers));
    for (const auto& panel : chart.panels) {
      std::visit([this](const auto& one) { PlacePanel(one); }, panel);
    }
  }

  double X(double value) const { return left + (right - left) * x_axis.FractionOf(value); }

  void WidenLeftMargin(const Graph& graph) {
    for (const Axis::Tick& tick : graph.y_axis.ticks) {
      left = std::max(left, TextWidth(tick.label) + 24);
    }
  }
  void WidenLeftMargin(const Timeline& timeline) {
    for (const Timeline::Row& row : timeline.rows) {
      left = std::max(left, TextWidth(Shorten(row.label)) + 24);
    }
  }

  // Wraps the entries like words, and returns the number of lines.
  std::size_t PlaceLegend(const std::vector<LegendEntry>& entries) {
    LabelPosition next{left, 0};
    for (const LegendEntry& entry : entries) {
      const double width = kSwatchWidth + 6 + TextWidth(Shorten(entry.label));
      if (next.x + width > right && next.x > left) {
        next = {left, next.line + 1};
      }
      legend.push_back(next);
      next.x += width + 16;
    }
    return entries.empty() ? 0 : next.line + 1;
  }

  // Puts each label into the first line that has room for it, and returns the number of lines.
  std::size_t PlaceMarkers(const std::vector<Marker>& events) {
    std::vector<double> line_ends;
    for (const Marker& marker : events) {
      const double width = TextWidth(marker.label) + 8;
      const double x = X(marker.x) + width > right ? X(marker.x) - width : X(marker.x);
      std::size_t line = 0;
      while (line < line_ends.size() && line_ends[line] > x) {
        ++line;
      }
      line_ends.resize(std::max(line_ends.size(), line + 1));
      line_ends[line] = x + width;
      markers.push_back({x + 4, line});
    }
    return line_ends.size();
  }

  void PlacePanel(const Graph& graph) { AddPanel(graph.title, graph.height); }
  void PlacePanel(const Timeline& timeline) {
    AddPanel(timeline.title,
             kRowHeight * static_cast<double>(std::max<std::size_t>(timeline.rows.size(), 1)));
  }
  void AddPanel(const std::string& title, double height) {
    panel_tops.push_back(bottom + (title.empty() ? kUntitledPanelGap : kPanelTitleHeight));
    bottom = panel_tops.back() + height;
  }

  const Axis& x_axis;
  double left = kMinLeftMargin;  // `left`, `right` and `bottom` are the edges of the panels.
  double right;
  double bottom = 0;
  double legend_top = 0;
  double markers_top = 0;
  std::vector<LabelPosition> legend;
  std::vector<LabelPosition> markers;
  std::vector<double> panel_tops;
};

class Renderer {
 public:
  explicit Renderer(const Chart& chart)
      : chart_(chart),
        layout_(chart),
        svg_(chart.width, layout_.bottom + kFooterHeight, kFontSize) {}

  std::string Render() {
    svg_.DrawText(layout_.left, 24, "start", "#000", chart_.title);
    svg_.DrawText(layout_.left, 24 + kLineHeight, "start", "#666", chart_.subtitle);
    DrawLegend();
    for (std::size_t i = 0; i < chart_.panels.size(); ++i) {
      std::visit([&](const auto& panel) { DrawPanel(panel, layout_.panel_tops[i]); },
                 chart_.panels[i]);
    }
    DrawMarkers();
    // The titles come last, so that they cover the lines of the markers.
    for (std::size_t i = 0; i < chart_.panels.size(); ++i) {
      std::visit(
          [&](const auto& panel) {
            DrawOpaqueText(layout_.left, layout_.panel_tops[i] - 7, "#000", panel.title);
          },
          chart_.panels[i]);
    }
    DrawHorizontalAxis();
    return svg_.Finish();
  }

 private:
  void DrawOpaqueText(double x, double y, const char* color, const std::string& text) {
    if (!text.empty()) {
      svg_.DrawRectangle(x - 2, y - 12, TextWidth(text), kLineHeight - 2, Fill("white"));
      svg_.DrawText(x, y, "start", color, text);
    }
  }

  void DrawLegend() {
    for (std::size_t i = 0; i < chart_.legend.size(); ++i) {
      const auto& [style, label] = chart_.legend[i];
      const double x = layout_.legend[i].x;
      const double y =
          layout_.legend_top + kLineHeight * (static_cast<double>(layout_.legend[i].line) + 0.5);
      if (style.shape == Shape::kLine || style.shape == Shape::kDashedLine) {
        svg_.DrawLine(x, y, x + kSwatchWidth, y, Stroke(style));
      } else if (style.shape == Shape::kNotch || style.shape == Shape::kFlag) {
        svg_.DrawLine(x + kSwatchWidth - 2, y - 4, x + kSwatchWidth - 2, y + 4, Stroke(style));
      } else {
        svg_.DrawRectangle(x, y - 6, kSwatchWidth, 12, Fill(style.color));
      }
      svg_.DrawText(x + kSwatchWidth + 6, y + 5, "start", kDarkGrey, Shorten(label));
    }
  }

  void DrawPanel(const Graph& graph, double top) {
    const auto y_of = [&](double value) {
      return top + graph.height * (1 - graph.y_axis.FractionOf(value));
    };
    for (const Span& band : graph.bands) {
      DrawBox(band, top, graph.height);
    }
    for (const Series& series : graph.series) {
      std::vector<Point> pixels;
      pixels.reserve(series.points.size());
      for (const Point& point : series.points) {
        pixels.push_back({layout_.X(point.x), std::isnan(point.y) ? kGap : y_of(point.y)});
      }
      DrawSeries(series.style, pixels, top + graph.height);
    }
    for (const Axis::Tick& tick : graph.y_axis.ticks) {
      const double y = y_of(tick.value);
      svg_.DrawLine(layout_.left, y, layout_.right, y, R"(stroke="#000" stroke-opacity="0.12")");
      svg_.DrawText(layout_.left - 8, y + 4, "end", kDarkGrey, tick.label);
    }
    for (const Threshold& threshold : graph.thresholds) {
      const double y = y_of(threshold.y);
      svg_.DrawLine(layout_.left, y, layout_.right, y, Stroke(threshold.style));
      svg_.DrawText(layout_.left - 8, y + 4, "end", threshold.style.color, threshold.label);
    }
    svg_.DrawLine(layout_.left, top + graph.height, layout_.right, top + graph.height,
                  R"(stroke="#000")");
  }

  void DrawSeries(const Style& style, const std::vector<Point>& pixels, double baseline) {
    HF_CHECK(style.shape <= Shape::kDots, "a series has a shape for series");
    std::string path;
    bool connected = false;
    for (const Point& pixel : pixels) {
      if (std::isnan(pixel.y)) {
        connected = false;
      } else if (style.shape == Shape::kDots) {
        svg_.DrawRectangle(pixel.x - 1, pixel.y - 1, 2.5, 2.5, Fill(style.color));
      } else {
        // "h0" makes a single point between two gaps visible as a dot.
        path += std::exchange(connected, true)
                    ? fmt::format(" L{:.1f} {:.1f}", pixel.x, pixel.y)
                    : fmt::format(" M{:.1f} {:.1f} h0", pixel.x, pixel.y);
      }
    }
    if (path.empty()) {
      return;
    }
    if (style.shape == Shape::kArea) {
      svg_.DrawPath(fmt::format("{} V{:.1f} H{:.1f} Z", path, baseline, pixels.front().x),
                    Fill(style.color));
    } else {
      svg_.DrawPath(path, Stroke(style));
    }
  }

  void DrawPanel(const Timeline& timeline, double top) {
    const double bottom = top + kRowHeight * static_cast<double>(timeline.rows.size());
    for (const Axis::Tick& tick : chart_.x_axis.ticks) {
      svg_.DrawLine(layout_.X(tick.value), top, layout_.X(tick.value), bottom, R"(stroke="#ddd")");
    }
    for (const Timeline::Row& row : timeline.rows) {
      svg_.DrawText(layout_.left - 8, top + kBarHeight, "end", kDarkGrey, Shorten(row.label));
      svg_.DrawLine(layout_.left, top + kRowHeight, layout_.right, top + kRowHeight,
                    R"(stroke="#eee")");
      double flag_labels_end = 0;
      for (const Span& span : row.spans) {
        DrawSpan(span, top + 3, flag_labels_end);
      }
      top += kRowHeight;
    }
  }

  // `flag_labels_end` is where the row has room for the next label of a flag.
  void DrawSpan(const Span& span, double top, double& flag_labels_end) {
    const double x = layout_.X(span.from);
    if (span.style.shape == Shape::kThinBar) {
      DrawBox(span, top + kBarHeight / 4, kBarHeight / 2);
    } else if (span.style.shape == Shape::kNotch) {
      svg_.DrawLine(x, top + kBarHeight + 1, x, top + kBarHeight + 6, Stroke(span.style));
    } else if (span.style.shape == Shape::kFlag) {
      svg_.DrawLine(x, top - 2, x, top + kBarHeight + 4, Stroke(span.style));
      const double width = TextWidth(span.label) + 6;
      const double label_x = std::max(std::min(x, layout_.right - width) + 5, flag_labels_end);
      flag_labels_end = label_x + width;
      svg_.DrawText(label_x, top, "start", span.style.color, span.label);
    } else {
      HF_CHECK(span.style.shape == Shape::kBar, "a span has a shape for spans");
      DrawBox(span, top, kBarHeight);
      const double width = layout_.X(span.to) - x;
      if (!span.label.empty() && width >= TextWidth(span.label) + 6) {
        svg_.DrawText(x + width / 2, top + 12, "middle", "#fff", span.label);
      }
    }
  }

  void DrawBox(const Span& span, double top, double height) {
    const double x = layout_.X(span.from);
    svg_.DrawRectangle(x, top, layout_.X(span.to) - x, height, Fill(span.style.color));
  }

  void DrawMarkers() {
    const auto top_of = [this](std::size_t marker) {
      return layout_.markers_top + kLineHeight * static_cast<double>(layout_.markers[marker].line);
    };
    for (std::size_t i = 0; i < chart_.markers.size(); ++i) {
      const double x = layout_.X(chart_.markers[i].x);
      svg_.DrawLine(x, top_of(i), x, layout_.bottom,
                    fmt::format(R"(stroke="{}" stroke-opacity="0.7" stroke-dasharray="3 4")",
                                chart_.markers[i].color));
    }
    for (std::size_t i = 0; i < chart_.markers.size(); ++i) {
      DrawOpaqueText(layout_.markers[i].x, top_of(i) + 13, chart_.markers[i].color,
                     chart_.markers[i].label);
    }
  }

  void DrawHorizontalAxis() {
    const double y = layout_.bottom;
    for (const Axis::Tick& tick : chart_.x_axis.ticks) {
      const double x = layout_.X(tick.value);
      svg_.DrawLine(x, y, x, y + 5, R"(stroke="#000")");
      svg_.DrawText(x, y + 20, "middle", kDarkGrey, tick.label);
    }
    svg_.DrawText(layout_.right, y + 40, "end", "#666", chart_.x_caption);
  }

  const Chart& chart_;
  const Layout layout_;
  Svg svg_;
};

}  // namespace

std::vector<Point> StepPoints(const std::vector<double>& values, double step) {
  std::vector<Point> points;
  points.reserve(2 * values.size());
  for (std::size_t i = 0; i < values.size(); ++i) {
    points.push_back({static_cast<double>(i) * step, values[i]});
    points.push_back({static_cast<double>(i + 1) * step, values[i]});
  }
  return points;
}

double HighestValue(const Graph& graph) {
  double highest = 0;
  for (const Series& series : graph.series) {
    for (const Point& point : series.points) {
      highest = std::fmax(highest, point.y);  // Unlike std::max, this ignores gaps.
    }
  }
  for (const Threshold& threshold : graph.thresholds) {
    highest = std::max(highest, threshold.y);
  }
  return highest;
}

std::string RenderChart(const Chart& chart) {
  return Renderer(chart).Render();
}

}  // namespace holdfast::plot
