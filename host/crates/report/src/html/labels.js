// Places the labels of the Messages pane so that none covers an arrow, a mark or another label.
// The pane reserves room for each shape that it draws, and writes the labels last. A label without a free place is left out.
// biome-ignore-all lint/correctness/noUnusedVariables: the scripts of the page share their globals.

/**
 * @typedef {{ x: number, y: number, angle?: number, anchor?: number[] }} LabelPlace The centre and rotation of a label. A dotted line
 *   joins a label to its `anchor`, if it has one.
 * @typedef {(width: number) => Iterable<LabelPlace>} LabelPlaces The candidates for a label of some width, best first.
 */

/** In pixels. The gap lies between a label and the middle of its arrow's line. */
const LABEL_HEIGHT = 10, LABEL_GAP = 5;
/** Where labels are tried, as fractions of an arrow. A lost message is labelled near its cross. */
const ALONG_ARROW = [0.5, 0.35, 0.65, 0.2, 0.8], ALONG_LOST_ARROW = [1, 0.8, 0.6, 0.4];
/** The lengths of the dotted lines to labels that have no room beside their shapes, in pixels. */
const LEADER_LENGTHS = [14, 24, 36, 48, 60, 74, 90];

/** The occupied pixels of one frame. */
class LabelLayout {
  /** @param {CanvasRenderingContext2D} context @param {Area} area */
  constructor(context, { width, height }) {
    this.context = context;
    this.width = Math.max(0, Math.floor(width - RIGHT));
    this.height = Math.floor(height);
    this.occupied = new Uint8Array(this.width * this.height);
    /** @type {number[][]} Lines wait here until a label needs them, because most frames with many arrows have no label. */
    this.lines = [];
  }

  /** Reserves a square. @param {number} x @param {number} y @param {number} radius */
  reserve(x, y, radius) {
    const left = Math.max(0, Math.round(x) - radius), right = Math.min(this.width - 1, Math.round(x) + radius);
    const bottom = Math.min(this.height - 1, Math.round(y) + radius);
    for (let row = Math.max(0, Math.round(y) - radius); row <= bottom; row++) {
      for (let at = left; at <= right; at++) this.occupied[row * this.width + at] = 1;
    }
  }

  /** @param {number} x1 @param {number} y1 @param {number} x2 @param {number} y2 */
  reserveLine(x1, y1, x2, y2) {
    this.lines.push([x1, y1, x2, y2]);
  }

  /** The part of a line between the pane's sides. When zoomed in, the rest can be millions of pixels long. @param {number[]} line @returns {number[]} */
  visiblePart([x1, y1, x2, y2]) {
    if (x1 === x2) return [x1, y1, x2, y2];
    const fractions = [LEFT, this.width].map(x => Math.min(1, Math.max(0, (x - x1) / (x2 - x1))));
    return [Math.min(...fractions), Math.max(...fractions)].flatMap(along => [x1 + along * (x2 - x1), y1 + along * (y2 - y1)]);
  }

  rasterizeLines() {
    for (const line of this.lines.splice(0)) {
      const [x1, y1, x2, y2] = this.visiblePart(line), steps = Math.ceil(Math.hypot(x2 - x1, y2 - y1) / 3) || 1;
      for (let step = 0; step <= steps; step++) this.reserve(x1 + (x2 - x1) * step / steps, y1 + (y2 - y1) * step / steps, 1);
    }
  }

  /** @param {number} x @param {number} y @returns {boolean} */
  isBlocked(x, y) {
    return x < LEFT || x >= this.width || this.occupied[y * this.width + x] !== 0;
  }

  /** Writes a label at its first free place. @param {string} text @param {string} colour @param {LabelPlaces} places @returns {boolean} */
  write(text, colour, places) {
    this.rasterizeLines();
    this.context.font = `${LABEL_HEIGHT}px ${colours.sans}`;
    const { width } = this.context.measureText(text);
    for (const place of places(width)) {
      if (somePointOfLabel(place, width, (x, y) => this.isBlocked(x, y))) continue;
      somePointOfLabel(place, width + 4, (x, y) => this.reserve(x, y, 1));
      this.paint(text, colour, place, width);
      return true;
    }
    return false;
  }

  /** @param {string} text @param {string} colour @param {LabelPlace} place @param {number} width */
  paint(text, colour, { x, y, angle = 0, anchor }, width) {
    const { context } = this;
    context.save();
    if (anchor) {
      const end = [Math.min(Math.max(anchor[0], x - width / 2), x + width / 2), Math.min(Math.max(anchor[1], y - LABEL_HEIGHT / 2), y + LABEL_HEIGHT / 2)];
      Object.assign(context, { strokeStyle: colour, lineWidth: 1 });
      context.setLineDash([1, 2]);
      context.stroke(new Path2D(`M${anchor}L${end}`));
      context.setLineDash([]);
      this.reserveLine(anchor[0], anchor[1], end[0], end[1]);
    }
    context.translate(x, y);
    context.rotate(angle);
    Object.assign(context, { textAlign: 'center', textBaseline: 'middle', lineJoin: 'round', lineWidth: 3, strokeStyle: colours.panel, fillStyle: colour });
    context.strokeText(text, 0, 0);
    context.fillText(text, 0, 0);
    context.restore();
  }
}

/** @type {LabelLayout} The layout of the frame that is being drawn. */
let labelLayout;

/**
 * Visits every other pixel of a label and its halo, until `visit` returns true. Nothing that is reserved fits between them.
 * @param {LabelPlace} place @param {number} width @param {(x: number, y: number) => unknown} visit @returns {boolean}
 */
function somePointOfLabel({ x, y, angle = 0 }, width, visit) {
  const cos = Math.cos(angle), sin = Math.sin(angle), halfWidth = Math.ceil(width / 2) + 1, halfHeight = LABEL_HEIGHT / 2 + 1;
  for (let across = -halfHeight; across <= halfHeight; across += 2) {
    for (let along = -halfWidth; along <= halfWidth; along += 2) {
      if (visit(Math.round(x + along * cos - across * sin), Math.round(y + along * sin + across * cos))) return true;
    }
  }
  return false;
}

/** The places around a point. @param {number[]} point @param {number} distance @param {number} width @returns {LabelPlace[]} */
function placesAround([x, y], distance, width) {
  return [[1, -1], [1, 1], [-1, -1], [-1, 1], [0, -1], [0, 1], [1, 0], [-1, 0]].map(([right, down]) => {
    const gap = distance / Math.hypot(right, down);
    return { x: x + right * (gap + width / 2), y: y + down * (gap + LABEL_HEIGHT / 2) };
  });
}

/** Places further from a point in view, with a line to it. @param {number[]} anchor @param {number} width @returns {LabelPlace[]} */
function distantPlaces(anchor, width) {
  const [x, y] = anchor, isInView = x >= LEFT && x <= labelLayout.width && y >= 0 && y <= labelLayout.height;
  return isInView ? LEADER_LENGTHS.flatMap(length => placesAround(anchor, length, width)).map(place => ({ ...place, anchor })) : [];
}

/**
 * The places along a flat arrow, then those beside any arrow, then those at a client's end of it, and with `isImportant` distant ones.
 * @param {number} m @param {Area} area @param {boolean} isImportant @param {number} width @returns {Iterable<LabelPlace>}
 */
function* placesOfMessage(m, area, isImportant, width) {
  const { fate, src, dest } = run.messages, [x1, y1, x2, y2] = labelLayout.visiblePart(course(m, area)), dx = x2 - x1, dy = y2 - y1;
  if (x2 < LEFT || x1 > labelLayout.width) return;
  const isLost = fate[m] === LOST, angle = Math.atan2(dy, dx), offset = LABEL_GAP + LABEL_HEIGHT / 2 - 1;
  const points = (isLost ? ALONG_LOST_ARROW : ALONG_ARROW).map(along => [x1 + along * dx, y1 + along * dy]);
  if (isLost) yield { x: x2 + 9 + width / 2, y: y2 };
  if (dx > Math.abs(dy) && dx > width) {
    for (const [x, y] of points) for (const side of [offset, -offset]) yield { x: x + side * Math.sin(angle), y: y - side * Math.cos(angle), angle };
  }
  // One corner of the label touches the arrow, which slopes away from the rest.
  const rise = dx < 3 ? 0 : Math.sign(dy) * (LABEL_HEIGHT / 2 + 2);
  for (const [x, y] of points) for (const side of [1, -1]) yield { x: x + side * (LABEL_GAP + width / 2), y: y - side * rise };
  if (run.isClient[src[m]] || run.isController[src[m]]) yield* placesAround([x1, y1], LABEL_GAP, width).reverse();
  if (run.isClient[dest[m]] || isLost) yield* placesAround([x2, y2], LABEL_GAP + 4, width);
  if (isImportant) yield* distantPlaces(run.isClient[src[m]] ? [x1, y1] : points[0], width);
}

/** @param {number} m @param {string} text @param {Area} area @param {boolean} isImportant @returns {boolean} whether there was room */
const labelMessage = (m, text, area, isImportant) => labelLayout.write(text, colourOf(m), width => placesOfMessage(m, area, isImportant, width));
