/**
 * Pure functions that lay out the tiles of a call.
 * @module
 */

export const GAP = 8;
const RATIO = 16 / 9;
const PORTRAIT_RATIO = 4 / 5; // portrait tiles suit faces on a portrait screen
const MIN_TILE_WIDTH = 96; // in pixels; if the tiles do not fit at this width, the page scrolls

/**
 * @typedef {object} Box in pixels
 * @property {number} x
 * @property {number} y
 * @property {number} width
 * @property {number} height
 */

/**
 * Finds the number of columns that gives the largest tiles.
 * @param {number} count
 * @param {number} width
 * @param {number} height
 * @param {number} ratio aspect ratio of a tile
 * @param {number} [minWidth] minimum width of a tile
 * @returns {{columns: number, width: number, height: number}} the columns and the size of a tile
 */
export function fit(count, width, height, ratio, minWidth = MIN_TILE_WIDTH) {
  let best = { columns: 1, width: 0, height: 0 };
  for (let columns = 1; columns <= count; columns++) {
    const rows = Math.ceil(count / columns);
    const maxWidth = (width - GAP * (columns - 1)) / columns;
    const maxHeight = (height - GAP * (rows - 1)) / rows;
    const tile = Math.min(maxWidth, maxHeight * ratio);
    if (tile > best.width) best = { columns, width: tile, height: tile / ratio };
  }
  if (best.width >= minWidth || count === 0) return best;
  const columns = Math.max(1, Math.floor((width + GAP) / (minWidth + GAP)));
  const tile = Math.max(1, (width - GAP * (columns - 1)) / columns);
  return { columns, width: tile, height: tile / ratio };
}

/**
 * Lays out equal tiles in rows, centred in the area. The last row is centred too.
 * @param {number} count
 * @param {number} width of the area
 * @param {number} height
 * @param {number} [minWidth] minimum width of a tile
 * @returns {Box[]}
 */
export function grid(count, width, height, minWidth = MIN_TILE_WIDTH) {
  if (count <= 0 || width <= 0 || height <= 0) return [];
  const portrait = width < height;
  const tile = bestFit(count, width, height, portrait ? [PORTRAIT_RATIO, 1, RATIO] : [RATIO], minWidth);
  const rows = Math.ceil(count / tile.columns);
  const top = Math.max(0, (height - rows * tile.height - GAP * (rows - 1)) / 2);
  return Array.from({ length: count }, (_, i) => {
    const row = Math.floor(i / tile.columns);
    const inRow = row === rows - 1 ? count - row * tile.columns : tile.columns;
    const left = (width - inRow * tile.width - GAP * (inRow - 1)) / 2;
    return {
      x: Math.round(left + (i % tile.columns) * (tile.width + GAP)),
      y: Math.round(top + row * (tile.height + GAP)),
      width: Math.floor(tile.width),
      height: Math.floor(tile.height),
    };
  });
}

/**
 * Returns the fit for the aspect ratio that covers the most area.
 * @param {number} count @param {number} width @param {number} height @param {number[]} ratios @param {number} [minWidth]
 */
function bestFit(count, width, height, ratios, minWidth) {
  /** @param {{width: number, height: number}} tile */
  const area = (tile) => tile.width * tile.height;
  return ratios.map((ratio) => fit(count, width, height, ratio, minWidth)).reduce((a, b) => (area(b) > area(a) * 1.02 ? b : a));
}

/**
 * Lays out one large tile, with the others in a strip beside it, or below it on a portrait screen.
 * @param {number} count number of other tiles
 * @param {number} width
 * @param {number} height
 * @returns {{stage: Box, others: Box[]}}
 */
export function stage(count, width, height) {
  if (count <= 0) return { stage: { x: 0, y: 0, width, height }, others: [] };
  const portrait = width < height;
  const strip = portrait
    ? { x: 0, y: Math.round(height * 0.62), width, height: Math.floor(height * 0.38) }
    : { x: Math.round(width * 0.79), y: 0, width: Math.floor(width * 0.21), height };
  const large = portrait
    ? { x: 0, y: 0, width, height: strip.y - GAP }
    : { x: 0, y: 0, width: strip.x - GAP, height };
  const others = grid(count, strip.width, strip.height, 1).map((box) => ({ ...box, x: box.x + strip.x, y: box.y + strip.y }));
  return { stage: large, others };
}
