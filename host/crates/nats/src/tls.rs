//! The TLS configuration for `--tlsca`. The NATS client would trust only that file; this trusts the system's
//! roots as well. Every handshake reads the files again, so that a renewal needs no restart.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use async_nats::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use async_nats::rustls::client::{ResolvesClientCert, Resumption, WebPkiServerVerifier};
use async_nats::rustls::crypto::{self, CryptoProvider};
use async_nats::rustls::pki_types::pem::PemObject;
use async_nats::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use async_nats::rustls::sign::CertifiedKey;
use async_nats::rustls::{ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use super::credentials::Source;

/// Trusts the system's roots and those in `authorities`. `identity` is the client's certificate and key.
/// Fails unless the files are usable now.
pub(super) fn config(authorities: &Path, identity: Option<&(PathBuf, PathBuf)>) -> Result<ClientConfig> {
    let files = Arc::new(Files {
        system_roots: system_roots(),
        authorities: Source::new(authorities),
        identity: identity.map(|(chain, key)| (Source::new(chain), Source::new(key))),
    });
    files.verifier()?;
    files.certified_key()?;
    // The custom verifier delegates every check to rustls's own.
    let mut config = ClientConfig::builder_with_provider(provider().into())
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(files.clone())
        .with_client_cert_resolver(files);
    // A resumed session would keep the previous certificates.
    config.resumption = Resumption::disabled();
    Ok(config)
}

/// The configuration for calls over HTTPS.
pub(super) fn with_system_roots() -> Result<ClientConfig> {
    let builder =
        ClientConfig::builder_with_provider(provider().into()).with_safe_default_protocol_versions()?;
    Ok(builder.with_root_certificates(system_roots()).with_no_client_auth())
}

fn system_roots() -> RootCertStore {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    roots
}

#[allow(deprecated, reason = "the NATS client is built with ring, so no other provider is available")]
fn provider() -> CryptoProvider {
    crypto::ring::default_provider()
}

#[derive(Debug)]
struct Files {
    /// The system's root certificates. They are loaded only once, because loading is slow and a handshake has
    /// a time limit.
    system_roots: RootCertStore,
    authorities: Source,
    identity: Option<(Source, Source)>,
}

impl Files {
    fn verifier(&self) -> Result<Arc<WebPkiServerVerifier>> {
        let mut roots = self.system_roots.clone();
        let context = || format!("cannot use --tlsca {}", self.authorities);
        for certificate in certificates(&self.authorities).with_context(context)? {
            roots.add(certificate).with_context(context)?;
        }
        Ok(WebPkiServerVerifier::builder_with_provider(roots.into(), provider().into()).build()?)
    }

    fn certified_key(&self) -> Result<Option<CertifiedKey>> {
        let Some((chain, key)) = &self.identity else { return Ok(None) };
        let chain = certificates(chain).with_context(|| format!("cannot use --tlscert {chain}"))?;
        let certified = key.read().and_then(|pem| {
            Ok(CertifiedKey::from_der(chain, PrivateKeyDer::from_pem_slice(pem.as_bytes())?, &provider())?)
        });
        certified.map(Some).with_context(|| format!("cannot use --tlskey {key}"))
    }
}

impl ResolvesClientCert for Files {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.certified_key().ok()?.map(Arc::new)
    }

    fn has_certs(&self) -> bool {
        self.identity.is_some()
    }
}

impl ServerCertVerifier for Files {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        // `resolve` cannot return an error, so an unusable client certificate is reported here.
        let verifier = self.certified_key().and_then(|_| self.verifier());
        let verifier = verifier.map_err(|error| Error::General(format!("{error:#}")))?;
        verifier.verify_server_cert(certificate, intermediates, name, ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls12_signature(
            message,
            certificate,
            signature,
            &provider().signature_verification_algorithms,
        )
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls13_signature(
            message,
            certificate,
            signature,
            &provider().signature_verification_algorithms,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}

fn certificates(file: &Source) -> Result<Vec<CertificateDer<'static>>> {
    let certificates =
        CertificateDer::pem_slice_iter(file.read()?.as_bytes()).collect::<Result<Vec<_>, _>>()?;
    ensure!(!certificates.is_empty(), "the file contains no certificate in PEM format");
    Ok(certificates)
}
