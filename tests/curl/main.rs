//! A substitute for curl on machines that lack it. The tests paste commands from the manual and from error messages
//! into a shell, so they need a program of this name. It has only the options that those commands use.

use std::error::Error;
use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use clap::Parser;
use jettra_client::tls::Tls;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use reqwest::{Client, Method, RequestBuilder, Url};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// The names and meanings are curl's.
#[derive(Parser)]
struct Options {
    url: Url,
    #[arg(short = 'X')]
    method: Option<Method>,
    #[arg(short = 'H')]
    headers: Vec<String>,
    #[arg(short)]
    user: Option<String>,
    #[arg(short, long = "data-binary")]
    data: Option<String>,
    #[arg(short = 'G', conflicts_with = "data")]
    get: bool,
    #[arg(long, requires = "get")]
    data_urlencode: Vec<String>,
    #[arg(long)]
    cacert: Option<PathBuf>,
    #[arg(long)]
    http2_prior_knowledge: bool,
    #[arg(long, default_value_t = 300)]
    max_time: u64,
    #[arg(long, default_value_t = 0)]
    retry: u32,
    #[arg(short)]
    fail: bool,
    #[arg(short)]
    output: Option<PathBuf>,
    #[arg(short)]
    write_out: Option<String>,
    /// These options select behavior that the substitute always has.
    #[arg(short = 's', short_aliases = ['S', 'N'], long = "retry-all-errors", action = clap::ArgAction::Count)]
    implied: u8,
}

fn client(options: &Options) -> Result<Client> {
    let mut builder = Client::builder()
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .user_agent("curl/8")
        .timeout(Duration::from_secs(options.max_time));
    if let Some(path) = &options.cacert {
        builder = builder.tls_backend_preconfigured(Tls::default().authority(&std::fs::read(path)?)?.client_config()?);
    }
    if options.http2_prior_knowledge {
        builder = builder.http2_prior_knowledge();
    }
    Ok(builder.build()?)
}

fn request(client: &Client, options: &Options) -> Result<RequestBuilder> {
    let default_method = if options.data.is_some() { Method::POST } else { Method::GET };
    let mut request = client.request(options.method.clone().unwrap_or(default_method), options.url.clone());
    for parameter in &options.data_urlencode {
        request = request.query(&[parameter.split_once('=').ok_or("--data-urlencode needs name=value")?]);
    }
    if let Some(user) = &options.user {
        // Without a terminal or any input, curl's prompt reads an empty password.
        let (name, password) = user.split_once(':').unwrap_or((user, ""));
        request = request.basic_auth(name, Some(password));
    }

    let mut headers = HeaderMap::new();
    if let Some(data) = &options.data {
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
        request = match data.strip_prefix('@') {
            Some(path) => request.body(std::fs::read(path)?),
            None => request.body(data.clone()),
        };
    }
    for header in &options.headers {
        let (name, value) = header.split_once(':').ok_or("-H needs name: value")?;
        headers.insert(name.parse::<HeaderName>()?, value.trim().parse()?);
    }
    Ok(request.headers(headers))
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let options = Options::parse();
    let client = client(&options)?;

    let mut retries = options.retry;
    let mut response = loop {
        match request(&client, &options)?.send().await {
            Err(_) if retries > 0 => retries -= 1,
            result => break result?,
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    };
    if options.fail {
        response.error_for_status_ref()?;
    }

    let mut output: Box<dyn Write> = match &options.output {
        Some(path) => Box::new(File::create(path)?),
        None => Box::new(std::io::stdout()),
    };
    while let Some(chunk) = response.chunk().await? {
        output.write_all(&chunk)?;
        output.flush()?;
    }

    if let Some(format) = &options.write_out {
        print!("{}", format.replace("%{http_code}", response.status().as_str()));
    }
    Ok(())
}
