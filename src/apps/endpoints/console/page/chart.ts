/**
 * Renders the charts of signature counts and signing times, and the same figures as a table. Horizontal
 * positions are percentages, so a chart fits any width without scaling its text.
 */
import type { Chart, ChartSpan } from '../sections/cluster.js';
import { table } from './components.js';
import { type DomContent, element, svgElement } from './elements.js';

type Bar = Chart['bars'][number];

export const number = (value: number): string => value.toLocaleString('en');

export function duration(millis: number | undefined): string {
  if (millis === undefined) return '–';
  if (millis === 0) return '0';
  if (millis < 1000) return `${millis} ms`;
  const [size, unit] =
    millis < 120_000 ? [1000, 's'] : millis < 7_200_000 ? [60_000, 'min'] : [3_600_000, 'h'];
  return `${Number((millis / size).toFixed(1))} ${unit}`;
}

const labelOf = (span: ChartSpan, { from }: Bar): string =>
  new Date(from).toLocaleString(
    undefined,
    span === '30d' ? { day: 'numeric', month: 'short' } : { timeStyle: 'short' },
  );

/** Returns the top of the y axis: a round, even number that is at least `maxValue`. */
function topOf(maxValue: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(maxValue, 2)));
  return [2, 4, 6, 10].map((factor) => factor * power).find((top) => top >= maxValue)!;
}

interface PlotOptions {
  readonly label: string;
  readonly height: number;
  readonly most: number;
  readonly words: (value: number) => string;
  /**
   * Returns the SVG shapes for one bar. `x` converts a position within the bar (0 to 1) to a percentage of
   * the chart's width. `y` converts a value to a vertical position.
   */
  readonly marks: (bar: Bar, x: (part: number) => number, y: (value: number) => number) => SVGElement[];
}

function plot(
  { span, bars }: Chart,
  { label, height, most: maxValue, words, marks }: PlotOptions,
): SVGElement {
  const top = topOf(maxValue);
  const y = (value: number): number => height * (1 - value / top);
  const grid = [0, top / 2, top].flatMap((value) => [
    svgElement('line', { x1: 0, x2: '100%', y1: y(value), y2: y(value) }),
    svgElement('text', { x: -8, y: y(value) + 4, 'text-anchor': 'end' }, words(value)),
  ]);
  const drawn = bars.flatMap((bar, at) => {
    const x = (part: number): number => (100 * (at + part)) / bars.length;
    const isLast = at === bars.length - 1;
    // Label at most three bars, evenly spaced and including the last one.
    const hasLabel = (bars.length - 1 - at) % Math.ceil(bars.length / 3) === 0;
    const labelPosition = {
      x: `${x(isLast ? 1 : 0.5)}%`,
      y: height + 18,
      'text-anchor': isLast ? 'end' : 'middle',
    };
    const tip = `${labelOf(span, bar)}: ${number(bar.signed)} signed, ${number(bar.unsigned)} not signed; median ${duration(bar.median)}`;
    return [
      svgElement('g', {}, svgElement('title', {}, tip), ...marks(bar, x, y)),
      ...(hasLabel ? [svgElement('text', labelPosition, labelOf(span, bar))] : []),
    ];
  });
  return svgElement('svg', { class: 'chart', height, role: 'img', 'aria-label': label }, ...grid, ...drawn);
}

const heading = (title: string, ...legend: readonly (readonly [look: string, text: string])[]): DomContent =>
  element(
    'div',
    { class: 'line' },
    element('h3', {}, title),
    element(
      'p',
      { class: 'legend quiet small' },
      legend.map(([look, text]) => element('span', {}, element('span', { class: `swatch ${look}` }), text)),
    ),
  );

export function charts(chart: Chart): DomContent {
  const { span, bars, whole } = chart;
  return [
    heading(
      'Messages',
      ['signed', `${number(whole.signed)} signed`],
      ['unsigned', `${number(whole.unsigned)} rejected or failed`],
    ),
    plot(chart, {
      label: `Chart of signatures: ${number(whole.signed)} signed, ${number(whole.unsigned)} not signed`,
      height: 130,
      most: Math.max(...bars.map(({ signed, unsigned }) => signed + unsigned)),
      words: number,
      marks({ signed, unsigned }, x, y) {
        const box = (look: string, from: number, to: number): SVGElement =>
          svgElement('rect', {
            class: look,
            x: `${x(0.15)}%`,
            width: `${x(0.85) - x(0.15)}%`,
            y: y(to),
            height: y(from) - y(to),
          });
        return [box('signed', 0, signed), box('unsigned', signed, signed + unsigned)];
      },
    }),
    heading(
      'Time from the last approval to the signature',
      ['signed', 'median'],
      ['unsigned', 'up to the slowest'],
    ),
    plot(chart, {
      label: `Chart of times: median ${duration(whole.median)}, slowest ${duration(whole.slowest)}`,
      height: 80,
      most: whole.slowest ?? 0,
      words: duration,
      marks: ({ median, slowest = 0 }, x, y) =>
        median === undefined
          ? []
          : [
              svgElement('line', {
                class: 'range',
                x1: `${x(0.5)}%`,
                x2: `${x(0.5)}%`,
                y1: y(median),
                y2: y(slowest),
              }),
              svgElement('circle', { class: 'signed', cx: `${x(0.5)}%`, cy: y(median), r: 4 }),
            ],
    }),
    element(
      'details',
      {},
      element('summary', {}, 'Show as a table'),
      table(
        ['From', 'Signed', 'Not signed', 'Median', 'Slowest'],
        bars
          .filter(({ signed, unsigned }) => signed + unsigned > 0)
          .toReversed()
          .map((bar) => ({
            cells: [
              labelOf(span, bar),
              number(bar.signed),
              number(bar.unsigned),
              duration(bar.median),
              duration(bar.slowest),
            ],
          })),
      ),
    ),
  ];
}
