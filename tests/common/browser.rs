// Each test binary uses only some of these helpers.
#![allow(dead_code)]

use std::io::{BufRead as _, BufReader};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Stdio};

use fantoccini::{Client, ClientBuilder, Locator};
use hyper_util::client::legacy::connect::HttpConnector;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::common::{SECOND, eventually, process};

/// Allows one browser at a time, since a small machine cannot run more in addition to a cluster.
static TURN: Semaphore = Semaphore::const_new(1);

/// The default timeout for an element to appear. It allows for a busy machine.
const LIMIT: std::time::Duration = std::time::Duration::from_secs(45);

/// Headless Chromium, controlled through chromedriver. Dropping this value kills both.
pub struct Browser {
    client: Client,
    driver: Driver,
    http: reqwest::Client,
    session: String,
    _turn: SemaphorePermit<'static>,
}

/// A chromedriver process on an ephemeral port, together with the browsers that it starts.
struct Driver {
    process: Child,
    url: String,
    /// Contains the browser's profile and temporary files.
    _dir: TempDir,
}

impl Drop for Driver {
    fn drop(&mut self) {
        // chromedriver leads its own process group, so this also kills its browsers.
        killpg(Pid::from_raw(self.process.id().try_into().unwrap()), Signal::SIGKILL).ok();
        self.process.wait().ok();
    }
}

impl Driver {
    fn start() -> Driver {
        let dir = tempfile::tempdir().unwrap();
        let mut command = process::command("chromedriver");
        command.arg("--port=0").process_group(0).stdout(Stdio::piped()).stderr(Stdio::null());
        command.env("TMPDIR", dir.path()).env("HOME", dir.path());
        let mut process = command.spawn().expect("chromedriver is missing: install chromium and chromium-driver");
        let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let port = lines.find_map(|line| {
            line.unwrap().rsplit_once("successfully on port ").map(|(_, port)| port.trim_end_matches('.').to_owned())
        });
        // Drain the remaining output, so that chromedriver never blocks on a full pipe.
        std::thread::spawn(move || lines.for_each(drop));
        let url = format!("http://127.0.0.1:{}", port.expect("chromedriver says its port"));
        Driver { process, url, _dir: dir }
    }
}

impl Browser {
    /// Starts a browser and navigates to `url`.
    pub async fn open(url: &str) -> Browser {
        let turn = TURN.acquire().await.unwrap();
        let driver = Driver::start();
        let arguments = [
            "--headless=new",
            "--no-sandbox",
            "--disable-dev-shm-usage",
            "--disable-gpu",
            "--disable-background-networking",
            "--disable-component-update",
            "--no-first-run",
            "--no-proxy-server",
            "--force-color-profile=srgb",
            "--window-size=1280,900",
        ];
        let wanted = json!({
            "browserName": "chrome",
            // The TLS tests use certificates from their own CA.
            "acceptInsecureCerts": true,
            "goog:chromeOptions": { "args": arguments },
            "goog:loggingPrefs": { "browser": "ALL" },
        });
        let mut builder = ClientBuilder::new(HttpConnector::new());
        builder.capabilities(wanted.as_object().unwrap().clone());
        let client = builder.connect(&driver.url).await.expect("a browser session");
        let session = client.session_id().await.unwrap().unwrap();
        let http = reqwest::Client::builder().no_proxy().build().unwrap();
        let browser = Browser { client, driver, http, session, _turn: turn };
        browser.goto(url).await;
        browser
    }

    /// The WebDriver client, for operations that have no helper here.
    pub fn client(&self) -> &Client {
        &self.client
    }

    pub async fn goto(&self, url: &str) {
        self.client.goto(url).await.unwrap();
    }

    /// Runs JavaScript in the page and returns the value of its `return` statement.
    pub async fn run(&self, script: &str) -> Value {
        self.client.execute(script, vec![]).await.unwrap_or_else(|error| panic!("{script}: {error}"))
    }

    /// Returns the text of the first element that matches `css`, or an error if it is missing or hidden.
    pub async fn text(&self, css: &str) -> Result<String, String> {
        let script = "const e = document.querySelector(arguments[0]); return e && e.getClientRects().length ? e.innerText : null";
        let text = self.client.execute(script, vec![css.into()]).await.map_err(|error| error.to_string())?;
        text.as_str().map(str::to_owned).ok_or_else(|| format!("there is no visible {css}"))
    }

    /// Waits until the element's text contains `part`, and returns the text.
    pub async fn shows(&self, css: &str, part: &str) -> String {
        self.shows_within(LIMIT, css, part).await
    }

    /// Like [`Browser::shows`], but with the timeout `limit`.
    pub async fn shows_within(&self, limit: std::time::Duration, css: &str, part: &str) -> String {
        eventually(limit, &format!("{css} shows {part:?}"), async || {
            let text = self.text(css).await?;
            if text.contains(part) { Ok(text) } else { Err(text) }
        })
        .await
    }

    /// Waits until the element that matches `css` is removed or hidden.
    pub async fn is_gone(&self, css: &str) {
        eventually(LIMIT, &format!("{css} is gone"), async || match self.text(css).await {
            Err(_) => Ok(()),
            Ok(text) => Err(text),
        })
        .await;
    }

    /// Waits until the element that matches `css` is clickable, and clicks it.
    pub async fn click(&self, css: &str) {
        eventually(LIMIT, &format!("{css} can be clicked"), async || {
            let element = self.client.find(Locator::Css(css)).await.map_err(|error| error.to_string())?;
            if !element.is_enabled().await.map_err(|error| error.to_string())? {
                return Err("it is disabled".to_owned());
            }
            element.click().await.map_err(|error| error.to_string())
        })
        .await;
    }

    /// Clicks the button labelled `label` inside an element that matches `css`.
    pub async fn press(&self, css: &str, label: &str) {
        let script = "const all = [...document.querySelectorAll(`${arguments[0]} button`)];
            const found = all.find((b) => b.innerText.trim() === arguments[1]);
            return found ?? all.map((b) => b.innerText).join(', ')";
        eventually(LIMIT, &format!("the button {label:?} in {css} can be pressed"), async || {
            let found = self.client.execute(script, vec![css.into(), label.into()]).await;
            let found = found.map_err(|error| error.to_string())?;
            // The WebDriver specification defines this key for element references.
            let element = found["element-6066-11e4-a52e-4f735466cecf"].as_str();
            let element = element.ok_or_else(|| format!("there are: {found}"))?.to_owned().into();
            let button = fantoccini::elements::Element::from_element_id(self.client.clone(), element);
            if !button.is_enabled().await.map_err(|error| error.to_string())? {
                return Err("it is disabled".to_owned());
            }
            button.click().await.map_err(|error| error.to_string())
        })
        .await;
    }

    /// Clears an input field and types `text` into it.
    pub async fn fill(&self, css: &str, text: &str) {
        eventually(LIMIT, &format!("{css} can be filled in"), async || {
            let field = self.client.find(Locator::Css(css)).await.map_err(|error| error.to_string())?;
            field.clear().await.map_err(|error| error.to_string())?;
            field.send_keys(text).await.map_err(|error| error.to_string())
        })
        .await;
    }

    /// Submits the sign-in page, and waits for the page behind it.
    pub async fn sign_in(&self, user: &str, password: &str) {
        self.fill("input[name=username]", user).await;
        self.fill("input[name=password]", password).await;
        self.press("form", "Sign in").await;
        self.shows("#top", "Sign out").await;
    }

    /// Selects the local file `path` in a file input.
    pub async fn fill_file(&self, css: &str, path: &Path) {
        eventually(LIMIT, &format!("{css} takes a file"), async || {
            let field = self.client.find(Locator::Css(css)).await.map_err(|error| error.to_string())?;
            field.send_keys(path.to_str().unwrap()).await.map_err(|error| error.to_string())
        })
        .await;
    }

    /// Returns the console's errors and warnings since the last call, such as script errors and Content Security Policy
    /// violations. Failed requests are omitted, because an unreachable node or a rejected request is not a bug in the UI.
    pub async fn console_errors(&self) -> Vec<String> {
        let logged = self.driver_call("se/log", json!({ "type": "browser" })).await;
        let of_network = |text: &str| text.contains("Failed to load resource") || text.contains("net::ERR_");
        let entries = logged.as_array().cloned().unwrap_or_default();
        let severe = entries.iter().filter(|entry| entry["level"] == "SEVERE" || entry["level"] == "WARNING");
        severe
            .filter_map(|entry| entry["message"].as_str())
            .filter(|text| !of_network(text))
            .map(str::to_owned)
            .collect()
    }

    /// Sets the viewport size, which may be below the minimum window size, and the colour scheme (`light` or `dark`).
    pub async fn view(&self, width: u32, height: u32, colours: &str) {
        let size = json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": false });
        self.devtools("Emulation.setDeviceMetricsOverride", size).await;
        self.devtools("Emulation.setScrollbarsHidden", json!({ "hidden": true })).await;
        let features = json!([{ "name": "prefers-color-scheme", "value": colours }]);
        self.devtools("Emulation.setEmulatedMedia", json!({ "features": features })).await;
    }

    /// Saves a PNG of the viewport, or of the entire page if `whole` is set.
    pub async fn screenshot(&self, file: &Path, whole: bool) {
        let mut options = json!({ "format": "png" });
        if whole {
            let size = self.run("const e = document.documentElement; return [e.scrollWidth, e.scrollHeight]").await;
            options["captureBeyondViewport"] = true.into();
            options["clip"] = json!({ "x": 0, "y": 0, "width": size[0], "height": size[1], "scale": 1 });
        }
        let taken = self.devtools("Page.captureScreenshot", options).await;
        let bytes = base64::Engine::decode(&base64::engine::general_purpose::STANDARD, taken["data"].as_str().unwrap());
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(file, bytes.unwrap()).unwrap();
    }

    /// Saves four screenshots in `target/screenshots`: light and dark, at widths of 1280 and 375 pixels.
    /// Panics if the page overflows horizontally.
    pub async fn save_screenshots(&self, name: &str, whole: bool) {
        let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).parent().unwrap().join("screenshots");
        for (colours, width, height) in
            [("light", 1280, 900), ("dark", 1280, 900), ("light", 375, 812), ("dark", 375, 812)]
        {
            self.view(width, height, colours).await;
            // Wait for the redraw at the new width, and for the node's next status event (every 750 ms).
            tokio::time::sleep(std::time::Duration::from_millis(900)).await;
            let overflow = "return document.documentElement.scrollWidth - document.documentElement.clientWidth";
            assert_eq!(self.run(overflow).await, 0, "{name} is wider than {width}");
            // Finish running animations, which would keep the colours of the previous scheme.
            self.run("document.getAnimations().filter((a) => a.effect.getTiming().iterations < 9).forEach((a) => a.finish())").await;
            self.screenshot(&dir.join(format!("{name}-{colours}-{width}.png")), whole).await;
        }
        self.view(1280, 900, "light").await;
    }

    /// Runs a Chrome DevTools Protocol command.
    pub async fn devtools(&self, command: &str, parameters: Value) -> Value {
        self.driver_call("goog/cdp/execute", json!({ "cmd": command, "params": parameters })).await
    }

    async fn driver_call(&self, path: &str, body: Value) -> Value {
        let url = format!("{}/session/{}/{path}", self.driver.url, self.session);
        let answer = self.http.post(url).body(body.to_string()).timeout(60 * SECOND).send().await.unwrap();
        let answer: Value = serde_json::from_str(&answer.text().await.unwrap()).unwrap();
        assert!(answer["value"]["error"].is_null(), "{path}: {answer}");
        answer["value"].clone()
    }
}

/// Asserts that the page has logged no error.
pub async fn no_complaints(browser: &Browser) {
    let complaints = browser.console_errors().await;
    assert!(complaints.is_empty(), "{complaints:#?}");
}
