package generated

import (
	"crypto/tls"
	"encoding/json"
	"net/http"
	"os"

	. "github.com/onsi/ginkgo/v2"
)

// The credentials are read once, as by a suite that makes its client in BeforeSuite.
var server, token = readKubeconfig()

func readKubeconfig() (string, string) {
	var config struct {
		Clusters []struct{ Cluster struct{ Server string } }
		Users    []struct{ User struct{ TokenFile string } }
	}
	text, _ := os.ReadFile(os.Getenv("KUBECONFIG"))
	if json.Unmarshal(text, &config) != nil || len(config.Clusters) == 0 || len(config.Users) == 0 {
		return "", ""
	}
	token, _ := os.ReadFile(config.Users[0].User.TokenFile)
	return config.Clusters[0].Cluster.Server, string(token)
}

// request fails if the API server refuses the credentials.
func request() {
	request, err := http.NewRequest("GET", server+"/spec", nil)
	must(err)
	request.Header.Set("Authorization", "Bearer "+token)
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	answer, err := client.Do(request)
	must(err)
	must(answer.Body.Close())
	if answer.StatusCode == http.StatusUnauthorized || answer.StatusCode == http.StatusForbidden {
		Fail(http.StatusText(answer.StatusCode))
	}
}
