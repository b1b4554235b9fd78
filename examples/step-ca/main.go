// Command step-ca-mpc runs step-ca with an issuing key that a cluster holds. See docs/integrations/acme.md.
//
// It reads step-ca's usual ca.json, in which "key" is the name of the cluster's key. It is not a KMS plug-in,
// because step-ca gives a KMS only a digest, which no rule can judge.
package main

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/smallstep/certificates/acme"
	"github.com/smallstep/certificates/authority/config"
	"github.com/smallstep/certificates/ca"
	"github.com/smallstep/certificates/cas/softcas"
	"go.step.sm/crypto/pemutil"
)

// step-ca drops a client after 15 seconds, so nobody would receive a certificate that is signed later.
const signingTimeout = 10 * time.Second

func main() {
	csrName := flag.String("csr", "", "print a CSR for the issuing key with this common `name`, and exit")
	resolver := flag.String("resolver", "", "use the DNS server at `host:port`")
	flag.IntVar(&acme.InsecurePortHTTP01, "insecure-http-port", 0, "for tests: check http-01 challenges on this `port`")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "usage: step-ca-mpc [options] ca.json")
		flag.PrintDefaults()
	}
	flag.Parse()
	if flag.NArg() != 1 {
		flag.Usage()
		os.Exit(2)
	}
	if *resolver != "" {
		net.DefaultResolver.PreferGo = true
		net.DefaultResolver.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, *resolver)
		}
	}
	if err := run(flag.Arg(0), *csrName); err != nil {
		log.Fatal(err)
	}
}

func run(configFile, csrName string) error {
	settings, err := config.LoadConfiguration(configFile)
	if err != nil {
		return err
	}
	key, err := newSigner(settings.IntermediateKey)
	if err != nil {
		return err
	}
	if csrName != "" {
		return printCSR(csrName, key)
	}
	return serve(settings, key)
}

func printCSR(name string, key *signer) error {
	template := &x509.CertificateRequest{Subject: pkix.Name{CommonName: name}}
	der, err := x509.CreateCertificateRequest(rand.Reader, template, key)
	if err != nil {
		return err
	}
	return pem.Encode(os.Stdout, &pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der})
}

func serve(settings *config.Config, key *signer) error {
	chain, err := pemutil.ReadCertificateBundle(settings.IntermediateCert)
	if err != nil {
		return err
	}
	if !key.public.Equal(chain[0].PublicKey) {
		return fmt.Errorf("%s is not a certificate of the key %s", settings.IntermediateCert, key.name)
	}
	key.timeout = signingTimeout
	server, err := ca.New(settings, ca.WithX509CAService(&softcas.SoftCAS{CertificateChain: chain, Signer: key}))
	if err != nil {
		return err
	}
	// There is no reload on SIGHUP, because step-ca would forget the signer and read "key" as a file.
	go ca.StopHandler(server)
	if err := server.Run(); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
