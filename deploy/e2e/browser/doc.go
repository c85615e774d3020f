// Package browser drives a headless Chromium the way a user does: through visible text, clicks and key presses. It uses
// the WebDriver protocol with Debian's chromedriver.
package browser
