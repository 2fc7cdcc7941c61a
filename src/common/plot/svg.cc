#include "common/plot/svg.h"

#include <algorithm>

#include <fmt/core.h>

namespace holdfast::plot {
namespace {

// XML allows no control characters, so they become question marks.
std::string EscapeXml(std::string_view text) {
  std::string out;
  for (const char c : text) {
    switch (c) {
      case '<':
        out += "&lt;";
        break;
      case '>':
        out += "&gt;";
        break;
      case '&':
        out += "&amp;";
        break;
      case '"':
        out += "&quot;";
        break;
      default:
        out += static_cast<unsigned char>(c) < ' ' ? '?' : c;
    }
  }
  return out;
}

}  // namespace

Svg::Svg(double width, double height, int font_size)
    : svg_(fmt::format("<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{0}\" height=\"{1}\" "
                       "viewBox=\"0 0 {0} {1}\" font-family=\"sans-serif\" font-size=\"{2}\">\n"
                       "<rect width=\"100%\" height=\"100%\" fill=\"white\"/>\n",
                       width, height, font_size)) {}

void Svg::DrawLine(double x1, double y1, double x2, double y2, std::string_view attributes) {
  svg_ += fmt::format("<line x1=\"{:.1f}\" y1=\"{:.1f}\" x2=\"{:.1f}\" y2=\"{:.1f}\" {}/>\n", x1,
                      y1, x2, y2, attributes);
}

void Svg::DrawRectangle(double x, double y, double width, double height,
                        std::string_view attributes) {
  svg_ += fmt::format("<rect x=\"{:.1f}\" y=\"{:.1f}\" width=\"{:.1f}\" height=\"{:.1f}\" {}/>\n",
                      x, y, std::max(width, 1.0), height, attributes);
}

void Svg::DrawPath(std::string_view commands, std::string_view attributes) {
  svg_ += fmt::format("<path d=\"{}\" {}/>\n", commands, attributes);
}

void Svg::DrawText(double x, double y, const char* anchor, const char* color,
                   std::string_view text) {
  if (text.empty()) {
    return;
  }
  svg_ += fmt::format("<text x=\"{:.1f}\" y=\"{:.1f}\" text-anchor=\"{}\" fill=\"{}\">{}</text>\n",
                      x, y, anchor, color, EscapeXml(text));
}

}  // namespace holdfast::plot
